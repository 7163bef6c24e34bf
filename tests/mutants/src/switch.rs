//! Puts many mutants into one build, in which an environment variable switches some of them on.
//!
//! The body of each changed function becomes `if is_on(7) { changed } else { original }`. That is
//! not possible outside of functions, in a `const fn`, or where the two bodies have different types
//! behind an `impl Trait`; there the body of a closure can have the switch. Any other such mutant
//! needs a build of its own.

use std::collections::BTreeMap;
use std::ops::Range;

use proc_macro2::{Delimiter, TokenStream, TokenTree};

use crate::error::Error;
use crate::mutant::{Change, Mutant};
use crate::tree::{Files, read};

/// The environment variable with the numbers of the switches that are on, and blanks between them.
pub(crate) const VARIABLE: &str = "LIFESIGN_MUTANT";

/// Every changed crate depends on the core, so the function that reads the variable goes there.
const CORE: &str = "core/src/lib.rs";

/// The number of a mutant in the common build.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Switch(pub(crate) usize);

/// The sources with all mutants that can have a switch.
#[derive(Debug)]
pub(crate) struct Switched {
    pub(crate) files: Files,
    /// By the names of the mutants.
    pub(crate) switches: BTreeMap<&'static str, Switch>,
}

impl Switched {
    pub(crate) fn new(mutants: impl Iterator<Item = &'static Mutant>) -> Result<Self, Error> {
        let load = |file| read(&crate::sources().join(file)).map(Source::new);
        let (mut sources, mut switches) = (BTreeMap::from([(CORE, load(CORE)?)]), BTreeMap::new());
        for (switch, mutant) in (0..).map(Switch).zip(mutants) {
            for change in mutant.changes {
                if !sources.contains_key(change.file) {
                    sources.insert(change.file, load(change.file)?);
                }
            }
            if mutant.changes.iter().all(|it| sources[it.file].function_of(it).is_some()) {
                switches.insert(mutant.name, switch);
                for change in mutant.changes {
                    sources.get_mut(change.file).expect("it was loaded").add(switch, change)?;
                }
            }
        }
        let files = sources.iter().map(|(file, source)| (*file, source.rewritten(file))).collect();
        Ok(Self { files, switches })
    }
}

#[derive(Debug)]
struct Source {
    text: String,
    /// Those that can have a switch, in the order of the text.
    functions: Vec<Function>,
}

#[derive(Debug)]
struct Function {
    /// With its braces.
    body: Range<usize>,
    changed: BTreeMap<Switch, String>,
}

impl Source {
    fn new(text: String) -> Self {
        let mut functions = Vec::new();
        // The compiler will say what is wrong with a text that is no Rust.
        find_functions(text.parse().unwrap_or_default(), &mut functions);
        Self { text, functions }
    }

    /// Returns the index of the function outside of whose body `change` leaves all as it is.
    fn function_of(&self, change: &Change) -> Option<usize> {
        let changed = change.apply(&self.text).ok()?;
        self.functions.iter().position(|it| self.body_in(&changed, it).is_some())
    }

    /// Returns the body of `function` in a `changed` text, if nothing else differs there.
    fn body_in<'c>(&self, changed: &'c str, function: &Function) -> Option<&'c str> {
        let Range { start, end } = function.body;
        let body = changed.strip_prefix(&self.text[..start])?.strip_suffix(&self.text[end..])?;
        (body.parse::<TokenStream>().ok()?.into_iter().count() == 1).then_some(body)
    }

    fn add(&mut self, switch: Switch, change: &'static Change) -> Result<(), Error> {
        let index = self.function_of(change).ok_or(Error::Text(change, 0))?;
        let (function, mut text) = (&self.functions[index], self.text.clone());
        if let Some(earlier) = function.changed.get(&switch) {
            text.replace_range(function.body.clone(), earlier);
        }
        let changed = change.apply(&text).map_err(|count| Error::Text(change, count))?;
        let body = self.body_in(&changed, function).ok_or(Error::Text(change, 0))?;
        self.functions[index].changed.insert(switch, body.to_owned());
        Ok(())
    }

    fn rewritten(&self, file: &str) -> String {
        let core = if file.starts_with("core/src/") { "crate" } else { "lifesign_core" };
        let mut text = self.text.clone();
        for function in self.functions.iter().rev().filter(|it| !it.changed.is_empty()) {
            let branches = function.changed.iter();
            let branches: String = branches
                .map(|(it, body)| format!("if {core}::is_on({}) {body} else ", it.0))
                .collect();
            let original = &self.text[function.body.clone()];
            text.replace_range(function.body.clone(), &format!("{{ {branches}{original} }}"));
        }
        if file == CORE {
            text.push_str(&format!(
                "pub fn is_on(switch: usize) -> bool {{
                    extern crate std;
                    use std::{{sync::OnceLock, vec::Vec}};
                    static ON: OnceLock<Vec<bool>> = OnceLock::new();
                    ON.get_or_init(|| {{
                        let text = std::env::var({VARIABLE:?}).unwrap_or_default();
                        let on = || text.split(' ').filter_map(|word| word.parse::<usize>().ok());
                        (0..=on().max().unwrap_or(0)).map(|at| on().any(|it| it == at)).collect()
                    }}).get(switch) == Some(&true)
                }}"
            ));
        }
        text
    }
}

/// Appends the functions that can have a switch. One within another is a part of that one's body.
fn find_functions(tokens: TokenStream, found: &mut Vec<Function>) {
    // The words of an item's head, without those in parentheses and brackets.
    let mut head = Vec::new();
    for token in tokens {
        match token {
            TokenTree::Ident(word) => head.push(word.to_string()),
            TokenTree::Punct(sign) if sign.as_char() == ';' => head.clear(),
            TokenTree::Group(group) if group.delimiter() == Delimiter::Brace => {
                let has = |words: &[String], word| words.iter().any(|it| it == word);
                match head.iter().position(|it| it == "fn").map(|at| head.split_at(at)) {
                    None => find_functions(group.stream(), found),
                    Some((before, _)) if has(before, "const") => {}
                    Some((_, after)) if has(after, "impl") => find_closures(group.stream(), found),
                    Some(_) => {
                        let body = group.span().byte_range();
                        found.push(Function { body, changed: BTreeMap::new() });
                    }
                }
                head.clear();
            }
            _ => {}
        }
    }
}

/// Appends the closures whose bodies have braces.
fn find_closures(tokens: TokenStream, found: &mut Vec<Function>) {
    let mut follows_bar = false;
    for token in tokens {
        match &token {
            TokenTree::Group(group) if follows_bar && group.delimiter() == Delimiter::Brace => {
                found.push(Function { body: group.span().byte_range(), changed: BTreeMap::new() });
            }
            TokenTree::Group(group) => find_closures(group.stream(), found),
            _ => {}
        }
        follows_bar = matches!(token, TokenTree::Punct(sign) if sign.as_char() == '|');
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const fn change(find: &'static str, replace: &'static str) -> Change {
        Change { file: "", find, replace }
    }

    #[test]
    fn each_mutant_has_all_its_changes_and_no_others() {
        let mut source = Source::new("/* µ } */ impl A { fn f() { x + y } fn g() { z } }".into());
        source.add(Switch(1), &const { change("f() { x", "f() { 1") }).unwrap();
        source.add(Switch(1), &const { change("y", "2") }).unwrap();
        source.add(Switch(2), &const { change("+", "-") }).unwrap();
        assert_eq!(
            source.rewritten("core/src/a.rs"),
            "/* µ } */ impl A { fn f() { if crate::is_on(1) { 1 + 2 } else if crate::is_on(2) \
             { x - y } else { x + y } } fn g() { z } }"
        );
    }

    #[test]
    fn only_the_body_of_an_ordinary_function_gets_a_switch() {
        for (text, is_possible) in [
            ("const A: u8 = 1; fn f<const N: usize>(a: impl B) { x }", true),
            ("const A: B = B { x };", false),
            ("const fn f() { x }", false),
            ("fn f() -> impl B { x }", false),
            ("fn f() -> impl B { a.map(|b| { x }) }", true),
            ("fn f(x: u8) {}", false),
        ] {
            let function = Source::new(text.into()).function_of(&change("x", "y"));
            assert_eq!(function.is_some(), is_possible, "{text}");
        }
    }
}
