//! No crate has a public item that the last release did not have.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use crate::surface::Sources;

fn words(text: &str) -> impl Iterator<Item = &str> {
    text.split(|it: char| !it.is_alphanumeric() && !"_:".contains(it)).filter(|it| !it.is_empty())
}

/// Returns the paths and members that the code of `list-api` uses, written as a surface has them.
fn released(code: &str) -> BTreeSet<String> {
    let mut all = BTreeSet::new();
    for line in code.lines() {
        all.extend(words(line).map(|path| path.trim_end_matches(':').to_owned()));
        let after = |start: &str| line.split_once(start).map(|(_, rest)| rest);
        let first = |text| words(text).next().unwrap_or_default();
        if let Some(call) = after("{ <") {
            let method = call.split_once(">::").map_or("", |(_, rest)| first(rest));
            all.insert(format!("{}::{}", first(call), method.trim_end_matches(':')));
        } else if let Some(pattern) = after("if let ") {
            let fields = words(pattern).filter_map(|word| word.strip_suffix(':'));
            all.extend(fields.map(|field| format!("{}.{field}", first(pattern))));
        } else if let Some((own, traits)) = after("(it: ").and_then(|it| it.split_once(" -> impl "))
        {
            let names = words(traits).filter_map(|path| path.rsplit(':').next());
            all.extend(names.map(|name| format!("{}: {name}", first(own))));
        } else if let Some((head, methods)) = line.rsplit_once(" for Own {") {
            let own = words(head).last().unwrap_or_default();
            all.extend(methods.split(" fn ").map(|method| format!("{own}::{}", first(method))));
        }
    }
    all
}

fn additions(sources: &Sources, name: &str, code: &str) -> Vec<String> {
    let released = released(code);
    let new = sources.surface(name).into_iter();
    let new = new.filter(|ways| !ways.iter().any(|way| released.contains(way)));
    new.filter_map(|ways| ways.into_iter().max_by_key(String::len)).collect()
}

#[test]
fn no_crate_has_a_public_item_that_was_not_released() {
    let (linux, mut sources) = (Path::new(env!("CARGO_MANIFEST_DIR")), Sources::default());
    let crates =
        [("lifesign", "."), ("lifesign_core", "../core"), ("lifesign_node", "../core/node")];
    crates.iter().for_each(|(name, folder)| sources.read(name, &linux.join(folder)));
    for entry in fs::read_dir(linux.join("crates")).unwrap().map(Result::unwrap) {
        sources.read(&format!("lifesign_{}", entry.file_name().display()), &entry.path());
    }
    let mut new = Vec::new();
    for (name, _) in crates {
        let file = linux.join(format!("../tests/released/fb7c311/api/{name}.rs"));
        assert!(sources.surface(name).len() > 500, "{name} was not read");
        new.extend(additions(&sources, name, &fs::read_to_string(file).unwrap()));
    }
    assert!(new.is_empty(), "docs/internals.md says where these belong:\n{}", new.join("\n"));
}

#[test]
fn an_addition_of_each_kind_is_found() {
    let inner = "pub struct A { pub old: u8, pub new: u8, own: u8 } pub struct B;
        mod more { impl super::A { pub fn old() {} pub fn new() {} pub(crate) fn own() {} } }
        impl Clone for A {} impl Copy for A {} #[derive(Eq)] pub enum E { Old, New }
        mod own { pub trait T {} pub struct C; impl T for super::A {} impl From<C> for super::A {} }
        impl E { #[cfg(feature = \"__internal\")] pub fn internal() {} }";
    let outer = "pub mod m { pub use inner::{A as Z, E}; pub use inner::*; } pub fn f() {}";
    let code = "use outer::m::{self as _};\n(it: outer::m::Z) -> impl Clone { it }\n\
        { <outer::m::Z>::old() }\nif let outer::m::Z { old: _old, .. }\n\
        outer::m::A outer::m::E outer::m::E::Old";
    let mut sources = Sources::default();
    for (name, text) in [("inner", inner), ("outer", outer)] {
        sources.add(&[name.to_owned()], &syn::parse_file(text).unwrap().items, Path::new(""));
    }
    let new = additions(&sources, "outer", code).join(" ").replace("outer::", "");
    let expected = "m::B f m::Z.new m::Z::new m::Z: Copy m::E::New m::E: Eq m::E::internal";
    assert_eq!(new, expected);
}
