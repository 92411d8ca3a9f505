//! Generates the step and function references for the manual and the web UI from the engine's own
//! descriptions.

use std::{collections::BTreeMap, env, fs, path::Path};

use hermod_engine::node_types;
use hermod_language::functions;
use hermod_sdk::reference_keys;
use serde_json::json;

const GENERATED_MARKER: &str =
    "<!-- From here on the page is written by `UPDATE_DOCS=1 cargo test -p hermod-engine`. -->";

/// Checks that a file has the expected content, or rewrites it if `UPDATE_DOCS` is set.
fn check_or_update(path: &str, expected: impl FnOnce(&str) -> String) {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("..").join(path);
    let current = fs::read_to_string(&path).unwrap_or_default();
    let expected = expected(&current);
    if current != expected {
        let command = "run UPDATE_DOCS=1 cargo test -p hermod-engine";
        assert!(env::var_os("UPDATE_DOCS").is_some(), "{command}");
        fs::write(&path, expected).unwrap();
    }
}

/// Keeps the handwritten part of a page and replaces everything after the marker.
fn replace_generated_section(page: &str, generated: &str) -> String {
    let (handwritten, _) = page.split_once(GENERATED_MARKER).unwrap();
    format!("{handwritten}{GENERATED_MARKER}\n{generated}")
}

#[test]
fn step_reference_lists_every_type() {
    let mut text = String::new();
    for node in node_types() {
        text += &format!(
            "\n## `{}`: {}\n\n{}\n\nExample: `{}`\n\n| key | type | default | description |\n|---|---|---|---|\n",
            node.kind, node.title, node.summary, node.example
        );
        for field in reference_keys(&node.schema) {
            let default = match &*field.default {
                "null" => "–",
                default => default,
            };
            let description = field.what.replace('|', "\\|");
            text += &format!(
                "| `{}` | {} | {default} | {description} |\n",
                field.path, field.kind
            );
        }
    }
    check_or_update("docs/nodes.md", |page| {
        replace_generated_section(page, &text)
    });
}

#[test]
fn language_reference_lists_every_function() {
    let mut by_category: BTreeMap<String, Vec<String>> = BTreeMap::new();
    for function in functions() {
        let signature = format!("`{}`", function.signature);
        by_category
            .entry(function.category)
            .or_default()
            .push(signature);
    }
    let mut text = "\n## Functions\n\nArguments in brackets are optional. Each function is described in [Vector's reference](https://vector.dev/docs/reference/vrl/functions/).\n\n| Category | Functions |\n|---|---|\n".to_owned();
    for (category, signatures) in by_category {
        text += &format!("| {category} | {} |\n", signatures.join(", "));
    }
    check_or_update("docs/language.md", |page| {
        replace_generated_section(page, &text)
    });
}

#[test]
fn web_ui_knows_every_step_type_and_function() {
    let functions = functions();
    let functions: Vec<&String> = functions
        .iter()
        .map(|function| &function.signature)
        .collect();
    let catalog = json!({"nodes": node_types(), "functions": functions});
    check_or_update("ui/src/editor/described.json", |_| format!("{catalog:#}\n"));
}
