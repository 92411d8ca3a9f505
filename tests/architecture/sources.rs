//! Source file rules that neither rustc nor clippy enforces.

use std::collections::BTreeSet;
use std::path::Path;

use crate::{assert_no_findings, find_files, read, relative_path, root};

#[test]
fn no_file_is_named_mod_rs() {
    let findings: Vec<_> = find_files(root(), "rs")
        .iter()
        .filter(|path| path.ends_with("mod.rs"))
        .map(|path| relative_path(path))
        .collect();
    assert_no_findings("use `foo.rs` beside `foo/`", &findings);
}

#[test]
fn no_module_has_a_generic_name() {
    let vague = [
        "utils", "util", "common", "types", "helpers", "helper", "manager", "misc",
    ];
    let findings: Vec<_> = find_files(root(), "rs")
        .iter()
        .filter(|path| vague.iter().any(|name| path.file_stem().unwrap() == *name))
        .map(|path| relative_path(path))
        .collect();
    assert_no_findings("modules with generic names", &findings);
}

/// Returns whether a file contains only tests.
fn is_test(path: &Path) -> bool {
    let relative = path.strip_prefix(root()).unwrap_or(path);
    relative.ends_with("tests.rs")
        || relative
            .components()
            .any(|part| part.as_os_str() == "tests")
}

/// Collects the error codes of the form `HMD-0042` in `text`.
fn codes_in(text: &str) -> BTreeSet<String> {
    let mut codes = BTreeSet::new();
    for (offset, _) in text.match_indices("HMD-") {
        let digits: String = text[offset + 4..]
            .chars()
            .take_while(char::is_ascii_digit)
            .collect();
        if digits.len() == 4 {
            codes.insert(format!("HMD-{digits}"));
        }
    }
    codes
}

#[test]
fn error_codes_and_pages_match() {
    let mut in_code = BTreeSet::new();
    for path in find_files(root(), "rs")
        .iter()
        .filter(|path| !is_test(path))
    {
        let text = read(path);
        let code = text.split("#[cfg(test)]\nmod tests {").next().unwrap();
        in_code.extend(codes_in(code));
    }
    let in_docs: BTreeSet<_> = find_files(&root().join("docs/errors"), "md")
        .iter()
        .map(|path| path.file_stem().unwrap().to_string_lossy().into_owned())
        .filter(|name| name != "index")
        .collect();
    assert!(!in_code.is_empty(), "no error codes found in the code");
    let without_page: Vec<_> = in_code.difference(&in_docs).cloned().collect();
    let without_code: Vec<_> = in_docs.difference(&in_code).cloned().collect();
    assert_no_findings("codes without a page in docs/errors", &without_page);
    assert_no_findings("pages in docs/errors without a code", &without_code);
    let index = codes_in(&read(&root().join("docs/errors/index.md")));
    let unlisted: Vec<_> = in_docs.symmetric_difference(&index).cloned().collect();
    assert_no_findings("codes that differ from docs/errors/index.md", &unlisted);
}

#[test]
fn every_error_page_starts_with_its_code_and_has_content() {
    let mut findings = Vec::new();
    for path in find_files(&root().join("docs/errors"), "md") {
        let name = path.file_stem().unwrap().to_string_lossy().into_owned();
        let text = read(&path);
        if name != "index" && !(text.starts_with(&format!("# {name}")) && text.len() > 100) {
            findings.push(relative_path(&path));
        }
    }
    assert_no_findings(
        "pages that do not start with their code or are too short",
        &findings,
    );
}

/// Collects strings that look like metric names: `hermod_` followed by at least two words.
fn metrics_in(text: &str, delimiter: char) -> BTreeSet<String> {
    let opening = format!("{delimiter}hermod_");
    let mut names = BTreeSet::new();
    for (offset, _) in text.match_indices(&opening) {
        let rest = &text[offset + delimiter.len_utf8()..];
        let name: String = rest
            .chars()
            .take_while(|c| c.is_ascii_lowercase() || *c == '_')
            .collect();
        let is_terminated = rest[name.len()..].starts_with(delimiter);
        if is_terminated && name.matches('_').count() >= 2 {
            names.insert(name);
        }
    }
    names
}

#[test]
fn documented_metrics_match_the_code() {
    let mut in_code = BTreeSet::new();
    for directory in [
        "api/src",
        "copy/src",
        "engine/src",
        "host/src",
        "node/src",
        "platform/src",
    ] {
        for path in find_files(&root().join(directory), "rs")
            .iter()
            .filter(|path| !is_test(path))
        {
            let text = read(path);
            let code = text.split("#[cfg(test)]\nmod tests {").next().unwrap();
            in_code.extend(metrics_in(code, '"'));
            // Engine metrics share a prefix that appears only once in the source.
            let prefixed = code.replace("engine(\"", "\"hermod_engine_");
            in_code.extend(metrics_in(&prefixed, '"'));
        }
    }
    let in_docs = metrics_in(&read(&root().join("docs/operate/monitoring.md")), '`');
    assert!(in_code.len() > 10, "too few metrics found in the code");
    let undocumented: Vec<_> = in_code.difference(&in_docs).cloned().collect();
    let nonexistent: Vec<_> = in_docs.difference(&in_code).cloned().collect();
    assert_no_findings(
        "metrics that docs/operate/monitoring.md lacks",
        &undocumented,
    );
    assert_no_findings(
        "metrics in docs/operate/monitoring.md that do not exist",
        &nonexistent,
    );
}
