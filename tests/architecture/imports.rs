//! Reads which entries of a source directory import which others.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use crate::{find_files, read, relative_path, root};

/// One entry of a directory using another.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Import {
    pub(crate) from: String,
    pub(crate) to: String,
    /// The file that contains the path.
    pub(crate) file: String,
}

/// The modules directly inside a directory, and the imports between them.
pub(crate) struct ImportGraph {
    pub(crate) entries: BTreeSet<String>,
    pub(crate) imports: BTreeSet<Import>,
}

impl ImportGraph {
    /// Reads a crate's `src` directory, or a directory below it. Test code is ignored.
    pub(crate) fn read(directory: &str) -> Self {
        let (package, below) = directory.split_once("/src").unwrap();
        let source = root().join(package).join("src");
        let base: Vec<_> = below.split('/').skip(1).map(str::to_owned).collect();
        let mut files = find_files(&root().join(directory), "rs");
        files.retain(|file| !is_test_or_crate_root(file.strip_prefix(&source).unwrap()));
        let module_of = |file: &Path| -> Vec<String> {
            let inside = file.strip_prefix(&source).unwrap().with_extension("");
            let segments = inside.iter().map(|segment| segment.to_str().unwrap());
            segments.map(str::to_owned).collect()
        };
        let entries: BTreeSet<_> = files
            .iter()
            .map(|file| module_of(file).swap_remove(base.len()))
            .collect();
        let origins = reexports(&root().join(directory), &entries);
        let mut imports = BTreeSet::new();
        for file in &files {
            let module = module_of(file);
            for path in absolute_paths(&without_tests(&read(file)), &module) {
                let Some([name, ..]) = path.strip_prefix(base.as_slice()) else {
                    continue;
                };
                let from = &module[base.len()];
                let to = entries.get(name).or_else(|| origins.get(name));
                imports.extend(to.filter(|to| *to != from).map(|to| Import {
                    from: from.clone(),
                    to: to.clone(),
                    file: relative_path(file),
                }));
            }
        }
        Self { entries, imports }
    }

    /// Returns the imports that are part of a cycle.
    pub(crate) fn cyclic_imports(&self) -> Vec<&Import> {
        let imports = self.imports.iter();
        imports
            .filter(|import| self.reaches(&import.to, &import.from))
            .collect()
    }

    fn reaches(&self, start: &str, goal: &str) -> bool {
        let (mut visited, mut pending) = (BTreeSet::new(), vec![start]);
        while let Some(entry) = pending.pop() {
            if visited.insert(entry) {
                let used = self.imports.iter().filter(|import| import.from == entry);
                pending.extend(used.map(|import| import.to.as_str()));
            }
        }
        visited.contains(goal)
    }
}

fn is_test_or_crate_root(inside: &Path) -> bool {
    let module = inside.with_extension("");
    let is_test = |segment: &str| segment == "tests" || segment.ends_with("_tests");
    matches!(module.to_str(), Some("lib" | "main"))
        || module.iter().filter_map(|part| part.to_str()).any(is_test)
}

/// Returns the code of a file without its comments and its inline test module.
fn without_tests(text: &str) -> String {
    let code = text.split("#[cfg(test)]\nmod tests {").next().unwrap();
    let lines = code.lines().map(str::trim_start);
    lines
        .filter(|line| !line.starts_with("//"))
        .collect::<Vec<_>>()
        .join(" ")
}

/// Maps each name that the directory's own module imports to the entry it comes from.
fn reexports(directory: &Path, entries: &BTreeSet<String>) -> BTreeMap<String, String> {
    let candidates = [
        directory.with_extension("rs"),
        directory.join("lib.rs"),
        directory.join("main.rs"),
    ];
    let file = candidates.iter().find(|file| file.exists()).unwrap();
    let code = without_tests(&read(file));
    let paths = code.split("use ").skip(1).flat_map(|tree| expand(tree).0);
    paths
        .filter(|path| entries.contains(&path[0]))
        .map(|path| (path[path.len() - 1].clone(), path[0].clone()))
        .collect()
}

/// Returns every path in `code` that starts with `crate::` or `super::`, from the crate's root.
fn absolute_paths(code: &str, module: &[String]) -> Vec<Vec<String>> {
    let starts = code
        .match_indices("crate::")
        .chain(code.match_indices("super::"));
    let is_inside_path = |c: char| c == ':' || c == '_' || c.is_alphanumeric();
    let relative = starts
        .filter(|(offset, _)| !code[..*offset].ends_with(is_inside_path))
        .flat_map(|(offset, _)| expand(&code[offset..]).0);
    let resolve = |path: Vec<String>| {
        let mut absolute = module.to_vec();
        for segment in path {
            match segment.as_str() {
                "crate" => absolute.clear(),
                "super" => drop(absolute.pop()),
                _ => absolute.push(segment),
            }
        }
        absolute
    };
    relative.map(resolve).collect()
}

/// Expands the path or `use` tree at the start of `text`. Also returns the text after it.
fn expand(text: &str) -> (Vec<Vec<String>>, &str) {
    if let Some(mut rest) = text.strip_prefix('{') {
        let mut paths = Vec::new();
        loop {
            let (nested, after) = expand(rest.trim_start());
            paths.extend(nested);
            // Skips `as Alias` and `*`.
            let Some(end) = after.find([',', '}']) else {
                return (paths, "");
            };
            rest = &after[end + 1..];
            if after[end..].starts_with('}') {
                return (paths, rest);
            }
        }
    }
    let end = text.find(|c: char| !c.is_alphanumeric() && c != '_');
    let (name, rest) = text.split_at(end.unwrap_or(text.len()));
    if name.is_empty() {
        return (Vec::new(), rest);
    }
    let (mut paths, rest) = rest.strip_prefix("::").map_or((Vec::new(), rest), expand);
    if paths.is_empty() {
        paths.push(Vec::new());
    }
    for path in &mut paths {
        path.insert(0, name.to_owned());
    }
    (paths, rest)
}

#[test]
fn resolves_nested_use_trees_and_relative_paths() {
    let code = "use crate::{a::{B, c::*}, d as e, }; fn f() { super::super::g::h::<u8>() }";
    let module = ["x", "y", "z"].map(str::to_owned);
    let paths = absolute_paths(code, &module);
    let paths: Vec<_> = paths.iter().map(|path| path.join("::")).collect();
    assert_eq!(paths, ["a::B", "a::c", "d", "x::g::h"]);
}
