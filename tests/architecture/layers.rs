//! Checks the layering of the WAL crate: a module may only use its own layer and lower ones.

use std::collections::BTreeMap;

use crate::{assert_no_findings, find_files, read, relative_path, root};

/// The modules of `wal/src`, from the lowest layer to the highest.
const LAYERS: &[&str] = &[
    "seq",
    "error",
    "stats",
    "signal",
    "lock",
    "format",
    "disk",
    "options",
    "batch",
    "segment",
    "recover",
    "shared",
    "ticket",
    "waits",
    "read",
    "room",
    "write",
    "log",
    "snapshot",
    "outside",
    "simulated",
];

/// Returns the identifier after each occurrence of `start` in `text`, or all entries if a braced
/// list follows.
fn names_after<'a>(text: &'a str, start: &str) -> Vec<&'a str> {
    let mut names = Vec::new();
    for (at, _) in text.match_indices(start) {
        let rest = &text[at + start.len()..];
        let list = match rest.strip_prefix('{') {
            Some(list) => list.split('}').next().unwrap(),
            None => rest
                .split(|c: char| !c.is_alphanumeric() && c != '_')
                .next()
                .unwrap(),
        };
        names.extend(
            list.split(',')
                .map(str::trim)
                .filter(|name| !name.is_empty()),
        );
    }
    names
}

#[test]
fn no_wal_layer_uses_a_higher_layer() {
    let source = root().join("wal/src");
    let lib_rs = read(&source.join("lib.rs"));
    // Attribute each re-export to the module that defines it.
    let mut defining_modules = BTreeMap::new();
    for export in lib_rs.split("\npub use ").skip(1) {
        let (path, _) = export.split_once(';').unwrap();
        let module = path.split("::").next().unwrap();
        let (_, names) = path.rsplit_once("::").unwrap();
        for name in names.trim_matches(['{', '}']).split(',') {
            defining_modules.insert(name.trim(), module);
        }
    }
    let layer_index = |name: &str| LAYERS.iter().position(|layer| *layer == name);
    let (mut checked, mut findings) = (0, Vec::new());
    for path in find_files(&source, "rs") {
        if path.ends_with("lib.rs") || path.ends_with("tests.rs") {
            continue;
        }
        let relative = path.strip_prefix(&source).unwrap().with_extension("");
        let own = relative.iter().next().unwrap().to_str().unwrap();
        let Some(own_index) = layer_index(own) else {
            findings.push(format!("{}: `{own}` is no layer", relative_path(&path)));
            continue;
        };
        let text = read(&path);
        let code = text.split("#[cfg(test)]\nmod tests {").next().unwrap();
        let code: Vec<_> = code
            .lines()
            .filter(|line| !line.trim_start().starts_with("//"))
            .collect();
        for name in names_after(&code.join("\n"), "crate::") {
            let used = defining_modules.get(name).copied().unwrap_or(name);
            checked += 1;
            if layer_index(used).is_none_or(|used| used > own_index) {
                findings.push(format!("{}: `{used}`", relative_path(&path)));
            }
        }
    }
    assert!(checked > 100, "uses were found");
    assert_no_findings("modules of the log that use a higher one", &findings);
}
