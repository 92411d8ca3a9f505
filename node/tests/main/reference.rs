//! Checks that the generated parts of the book match the binary's output.
//!
//! `UPDATE_DOCS=1 cargo test --test main -- reference` regenerates the connector pages. Text below
//! the marker on each page is handwritten and preserved.

use std::{fs, path::PathBuf};

use serde_json::Value;

use crate::{
    checkout::{find_files, root},
    process::{run, text},
};

/// Marks the end of the generated part of a page.
const GENERATED_END_MARKER: &str =
    "<!-- Up to here the page is written by `hermod connectors --markdown`. -->";

fn hermod(arguments: &[&str]) -> String {
    let output = run(&std::env::temp_dir(), arguments);
    let errors = text(&output.stderr);
    assert!(output.status.success(), "{arguments:?}: {errors}");
    text(&output.stdout)
}

/// Returns the page path and generated text for every connector.
fn connector_pages() -> Vec<(PathBuf, String)> {
    let markdown = hermod(&["connectors", "--markdown"]);
    let sections = format!("\n{markdown}");
    let sections = sections.split("\n## ").skip(1);
    sections
        .map(|section| {
            let section = section.trim_end();
            let (side, rest) = section.split_once(" `").expect("SIDE `KIND`: TITLE");
            let (kind, _) = rest.split_once('`').expect("SIDE `KIND`: TITLE");
            let page = format!("docs/connectors/{side}-{kind}.md");
            let (first, others) = side.split_at(1);
            let title = format!("# {}{others}", first.to_uppercase());
            let text = section.strip_prefix(side).unwrap();
            (
                root().join(page),
                format!("{title}{text}\n\n{GENERATED_END_MARKER}\n"),
            )
        })
        .collect()
}

#[test]
fn connector_pages_match_binary_output() {
    let connectors = connector_pages();
    assert!(connectors.len() >= 7, "the binary lists its connectors");
    let update = std::env::var_os("UPDATE_DOCS").is_some();
    let mut findings = Vec::new();
    for (page, text) in &connectors {
        let current = fs::read_to_string(page).unwrap_or_default();
        if current.starts_with(text.as_str()) {
            continue;
        }
        findings.push(format!(
            "{}: run UPDATE_DOCS=1 cargo test --test main -- reference",
            page.display()
        ));
        if update {
            let notes = current
                .split_once(GENERATED_END_MARKER)
                .map_or("", |(_, notes)| notes.trim_start_matches('\n'));
            let gap = if notes.is_empty() { "" } else { "\n" };
            fs::write(page, format!("{text}{gap}{notes}")).unwrap();
        }
    }
    if !update {
        assert!(findings.is_empty(), "{}", findings.join("\n"));
    }
    for page in find_files(&root().join("docs/connectors"), "md") {
        let name = page.file_stem().unwrap().to_string_lossy();
        let is_connector_page = name.starts_with("source-") || name.starts_with("sink-");
        let known = connectors.iter().any(|(known, _)| *known == page);
        assert!(
            known || !is_connector_page,
            "{} is of no connector",
            page.display()
        );
    }
}

#[test]
fn configuration_table_matches_binary_output() {
    let keys: Value = serde_json::from_str(&hermod(&["config", "--output", "json"])).unwrap();
    let page = fs::read_to_string(root().join("docs/configuration.md")).unwrap();
    let mut findings = Vec::new();
    let keys = keys["keys"].as_object().unwrap();
    assert!(keys.len() > 5, "the binary lists its keys");
    for (name, key) in keys {
        let (flag, variable) = (
            key["flag"].as_str().unwrap(),
            key["variable"].as_str().unwrap(),
        );
        let default = match key["default"].as_str().unwrap() {
            "" => "–".to_owned(),
            default => format!("`{default}`"),
        };
        let row = format!("| `{name}` | `{flag}` | `{variable}` | {default} | ");
        if !page.contains(&row) {
            findings.push(row);
        }
    }
    assert!(
        findings.is_empty(),
        "rows that docs/configuration.md lacks:\n{}",
        findings.join("\n")
    );
}
