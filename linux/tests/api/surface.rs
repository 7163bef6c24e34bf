//! The public items of a crate, read from its sources. What macros generate is not seen.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;

use syn::{
    Attribute, Fields, GenericArgument, ImplItem, Item, Meta, PathArguments, TraitItem, Type,
    UseTree, Visibility,
};

/// The path of an item, with its crate first.
type Name = Vec<String>;

/// A name in a module. A glob is called `*`.
struct Binding {
    name: String,
    is_public: bool,
    /// What a `use` names, as it is written.
    imported: Option<Name>,
}

/// A method, field, variant or trait of a type. Names are as they are written in `module`.
struct Member {
    module: Name,
    owner: Name,
    text: String,
    /// The trait and its type arguments: who cannot name one of them cannot use the member.
    needs: Vec<Name>,
}

/// The sources of some crates.
#[derive(Default)]
pub(crate) struct Sources {
    modules: BTreeMap<Name, Vec<Binding>>,
    members: Vec<Member>,
}

fn list(attribute: &Attribute, name: &str) -> String {
    match &attribute.meta {
        Meta::List(list) if list.path.is_ident(name) => list.tokens.to_string(),
        _ => String::new(),
    }
}

/// Returns whether users get an item of `module`. They do not ask `core` and `core/node` for the
/// feature `__internal`, but `lifesign` asks its inner crates.
fn is_built(attributes: &[Attribute], module: &[String]) -> bool {
    let is_core = ["lifesign_core", "lifesign_node"].contains(&&*module[0]);
    let is_left_out = |it: String| it.contains("test") || is_core && it.contains("__internal");
    let is_hidden = |text: String| text.contains("hidden") && is_left_out(text);
    !attributes.iter().any(|attribute| {
        is_left_out(list(attribute, "cfg")) || is_hidden(list(attribute, "cfg_attr"))
    })
}

const fn is_public(visibility: &Visibility) -> bool {
    matches!(visibility, Visibility::Public(_))
}

fn joined(path: &[String], name: impl ToString) -> Name {
    path.iter().cloned().chain([name.to_string()]).collect()
}

/// Returns each name of a `use` with its path.
fn imports(tree: &UseTree, path: &[String]) -> Vec<(String, Name)> {
    let whole = |name: &syn::Ident| if name == "self" { path.to_vec() } else { joined(path, name) };
    match tree {
        UseTree::Path(it) => imports(&it.tree, &joined(path, &it.ident)),
        UseTree::Group(it) => it.items.iter().flat_map(|tree| imports(tree, path)).collect(),
        UseTree::Name(it) => vec![(whole(&it.ident).pop().expect("a name"), whole(&it.ident))],
        UseTree::Rename(it) => vec![(it.rename.to_string(), whole(&it.ident))],
        UseTree::Glob(_) => vec![("*".to_owned(), path.to_vec())],
    }
}

fn name_of(path: &syn::Path) -> Name {
    path.segments.iter().map(|it| it.ident.to_string()).collect()
}

fn needs(item: &Item) -> Vec<Name> {
    let Item::Impl(syn::ItemImpl { trait_: Some((_, path, _)), .. }) = item else { return vec![] };
    let arguments = path.segments.iter().filter_map(|segment| match &segment.arguments {
        PathArguments::AngleBracketed(it) => Some(&it.args),
        _ => None,
    });
    let types = arguments.flatten().filter_map(|argument| match argument {
        GenericArgument::Type(Type::Path(it)) => Some(&it.path),
        _ => None,
    });
    types.chain([path]).map(name_of).collect()
}

fn derived(attributes: &[Attribute]) -> Vec<String> {
    let lists: Vec<String> = attributes.iter().map(|it| list(it, "derive")).collect();
    let traits = lists.iter().flat_map(|it| it.split(',')).filter_map(|it| it.rsplit(' ').next());
    traits.filter(|it| !it.is_empty()).map(|it| format!(": {it}")).collect()
}

fn fields(all: &Fields, is_variant: bool, module: &[String]) -> Vec<String> {
    let public = all.iter().enumerate().filter(|(_, it)| is_variant || is_public(&it.vis));
    let built = public.filter(|(_, it)| is_built(&it.attrs, module));
    built
        .map(|(at, it)| it.ident.as_ref().map_or_else(|| format!(".{at}"), |it| format!(".{it}")))
        .collect()
}

/// Returns the members that an item gives to a type or a trait.
fn members(item: &Item, module: &[String]) -> Vec<String> {
    match item {
        Item::Struct(it) => [derived(&it.attrs), fields(&it.fields, false, module)].concat(),
        Item::Enum(it) => {
            let variants = it.variants.iter().filter(|it| is_built(&it.attrs, module));
            let variant = |it: &syn::Variant| {
                let parts = fields(&it.fields, true, module).into_iter().chain([String::new()]);
                parts.map(|part| format!("::{}{part}", it.ident)).collect::<Vec<_>>()
            };
            variants.flat_map(variant).chain(derived(&it.attrs)).collect()
        }
        Item::Trait(it) => {
            let method = |item: &TraitItem| match item {
                TraitItem::Fn(it) if is_built(&it.attrs, module) => {
                    Some(format!("::{}", it.sig.ident))
                }
                _ => None,
            };
            it.items.iter().filter_map(method).collect()
        }
        Item::Impl(syn::ItemImpl { trait_: Some((_, path, _)), .. }) => {
            let name = path.segments.last().map(|it| &it.ident).filter(|name| *name != "Drop");
            name.map(|name| format!(": {name}")).into_iter().collect()
        }
        Item::Impl(it) => {
            let all = it.items.iter().filter_map(|item| match item {
                ImplItem::Fn(it) => Some((&it.attrs, &it.vis, &it.sig.ident)),
                ImplItem::Const(it) => Some((&it.attrs, &it.vis, &it.ident)),
                _ => None,
            });
            let public = all.filter(|it| is_built(it.0, module) && is_public(it.1));
            public.map(|it| format!("::{}", it.2)).collect()
        }
        _ => Vec::new(),
    }
}

impl Sources {
    /// Reads the library of a crate.
    pub(crate) fn read(&mut self, name: &str, package: &Path) {
        self.read_file(&[name.to_owned()], &package.join("src/lib.rs"), &package.join("src"));
    }

    fn read_file(&mut self, module: &[String], file: &Path, folder: &Path) {
        let text = fs::read_to_string(file).unwrap_or_else(|it| panic!("{}: {it}", file.display()));
        self.add(module, &syn::parse_file(&text).expect("it has compiled").items, folder);
    }

    /// Adds a module whose own modules are in `folder`.
    pub(crate) fn add(&mut self, module: &[String], items: &[Item], folder: &Path) {
        let mut bindings = Vec::new();
        for item in items {
            let (attributes, visibility, name) = match item {
                Item::Const(it) => (&it.attrs, &it.vis, &it.ident),
                Item::Enum(it) => (&it.attrs, &it.vis, &it.ident),
                Item::Fn(it) => (&it.attrs, &it.vis, &it.sig.ident),
                Item::Mod(it) => (&it.attrs, &it.vis, &it.ident),
                Item::Static(it) => (&it.attrs, &it.vis, &it.ident),
                Item::Struct(it) => (&it.attrs, &it.vis, &it.ident),
                Item::Trait(it) => (&it.attrs, &it.vis, &it.ident),
                Item::Type(it) => (&it.attrs, &it.vis, &it.ident),
                Item::Use(it) if is_built(&it.attrs, module) => {
                    let is_public = is_public(&it.vis);
                    let bind = |(name, path)| Binding { name, is_public, imported: Some(path) };
                    bindings.extend(imports(&it.tree, &[]).into_iter().map(bind));
                    continue;
                }
                Item::Impl(it) if is_built(&it.attrs, module) => {
                    if let Type::Path(own) = &*it.self_ty {
                        self.add_members(module, &name_of(&own.path), item);
                    }
                    continue;
                }
                _ => continue,
            };
            if !is_built(attributes, module) {
                continue;
            }
            let (name, is_public) = (name.to_string(), is_public(visibility));
            self.add_members(module, &joined(&[], &name), item);
            if let Item::Mod(it) = item {
                let (inner, folder) = (joined(module, &name), folder.join(&name));
                match &it.content {
                    Some((_, items)) => self.add(&inner, items, &folder),
                    None => self.read_file(&inner, &folder.with_extension("rs"), &folder),
                }
            }
            bindings.push(Binding { name, is_public, imported: None });
        }
        self.modules.insert(module.to_vec(), bindings);
    }

    fn add_members(&mut self, module: &[String], owner: &[String], item: &Item) {
        for text in members(item, module) {
            let (module, owner) = (module.to_vec(), owner.to_vec());
            self.members.push(Member { module, owner, text, needs: needs(item) });
        }
    }

    /// Returns where the item is defined that `path` means in `module`.
    fn resolve(&self, module: &[String], path: &[String]) -> Name {
        let [first, rest @ ..] = path else { return module.to_vec() };
        let next = match first.as_str() {
            "crate" => module[..1].to_vec(),
            "self" => module.to_vec(),
            "super" => module[..module.len() - 1].to_vec(),
            _ => self.look_up(module, first).unwrap_or_else(|| vec![first.clone()]),
        };
        if self.modules.contains_key(&next) { self.resolve(&next, rest) } else { next }
    }

    fn look_up(&self, module: &[String], name: &str) -> Option<Name> {
        let bindings = self.modules.get(module)?;
        // A module may offer a function of its own name, which has no members.
        let mut named = bindings.iter().filter(|it| it.name == name);
        let own = named.clone().find(|it| it.imported.is_none()).or_else(|| named.next());
        match own.map(|it| it.imported.as_ref()) {
            Some(None) => Some(joined(module, name)),
            Some(Some(path)) if path == &[name] => Some(path.clone()),
            Some(Some(path)) => Some(self.resolve(module, path)),
            None => {
                let globs = bindings.iter().filter(|it| it.name == "*" && it.is_public);
                let mut paths = globs.flat_map(|it| &it.imported).filter(|path| path[0] != name);
                paths.find_map(|path| self.look_up(&self.resolve(module, path), name))
            }
        }
    }

    fn walk(&self, module: &[String], path: &str, found: &mut BTreeMap<Name, BTreeSet<String>>) {
        for it in self.modules.get(module).into_iter().flatten().filter(|it| it.is_public) {
            let item = match &it.imported {
                Some(imported) => self.resolve(module, imported),
                None => joined(module, &it.name),
            };
            if it.name == "*" {
                self.walk(&item, path, found);
                continue;
            }
            let path = format!("{path}::{}", it.name);
            self.walk(&item, &path, found);
            found.entry(item).or_default().insert(path);
        }
    }

    /// Returns the public paths and members of a crate: each in all the ways to write it.
    pub(crate) fn surface(&self, name: &str) -> Vec<Vec<String>> {
        let mut found = BTreeMap::new();
        self.walk(&[name.to_owned()], name, &mut found);
        let members = self.members.iter().filter_map(|Member { module, owner, text, needs }| {
            let mut needed = needs.iter().map(|it| self.resolve(module, it));
            if needed.any(|it| it[0] == module[0] && !found.contains_key(&it)) {
                return None;
            }
            let owner = self.resolve(module, owner);
            // Those of `core` and `core/node` are listed with their own crates.
            let is_core = ["lifesign_core", "lifesign_node"].contains(&&*owner[0]);
            let paths = found.get(&owner).filter(|_| owner[0] == name || !is_core)?;
            Some(paths.iter().map(|path| format!("{path}{text}")).collect())
        });
        found.values().flatten().map(|path| vec![path.clone()]).chain(members).collect()
    }
}
