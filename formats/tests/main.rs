//! Checks that every registered format meets the common requirements, and generates the format
//! reference in the manual.
#![expect(clippy::unwrap_used, reason = "tests may panic on unexpected results")]

use std::{fs, path::Path};

use hermod_formats::{FORMATS, Format, decoder, encoder};
use hermod_sdk::reference_keys;
use serde_json::{Value, json};

mod compression;
mod envelopes;
mod limits;
mod messages;
mod registry;
mod syslog;

/// Marks the end of the handwritten part of the page.
const GENERATED_MARKER: &str =
    "<!-- From here on the page is written by `UPDATE_DOCS=1 cargo test -p hermod-formats`. -->";

/// Returns the configuration key, schema and example settings for each direction that a format
/// supports.
fn supported_directions(format: &Format) -> Vec<(&'static str, Value, Value)> {
    let decode = format
        .decode
        .map(|direction| ("decode", direction.schema(), direction.example()));
    let encode = format
        .encode
        .map(|direction| ("encode", direction.schema(), direction.example()));
    decode.into_iter().chain(encode).collect()
}

#[test]
fn every_format_is_documented_and_accepts_its_own_example() {
    assert!(FORMATS.is_sorted_by(|previous, next| previous.name < next.name));
    for format in FORMATS {
        let name = format.name;
        assert!(
            format.summary.ends_with('.') && !format.title.is_empty(),
            "{name}"
        );
        let directions = supported_directions(format);
        assert!(!directions.is_empty(), "{name}");
        for (key, schema, example) in directions {
            assert_eq!(schema["additionalProperties"], false, "{name} {key}");
            for field in reference_keys(&schema) {
                assert!(
                    field.what.ends_with(['.', '…', ')']),
                    "{name} {key}: {field:?}"
                );
                assert!(!field.kind.is_empty(), "{name} {key}: {field:?}");
            }
            let mut settings = example.as_object().unwrap().clone();
            settings.insert("format".to_owned(), json!(name));
            let problems = match key {
                "decode" => decoder(&settings).err(),
                _ => encoder(&settings).err(),
            };
            assert_eq!(problems, None, "{name} {key}");
        }
    }
}

/// Renders the reference for all formats.
fn reference() -> String {
    let mut text = String::new();
    for format in FORMATS {
        text += &format!(
            "\n## `{}`: {}\n\n{}\n",
            format.name, format.title, format.summary
        );
        for (key, schema, example) in supported_directions(format) {
            let mut settings = json!({"format": format.name});
            for (name, value) in example.as_object().unwrap() {
                settings[name] = value.clone();
            }
            text += &format!("\n`{key}`, for example `{settings}`");
            let keys = reference_keys(&schema);
            if keys.is_empty() {
                text += ", has no other keys.\n";
                continue;
            }
            text += ":\n\n| key | type | default | description |\n|---|---|---|---|\n";
            for field in keys {
                let default = field.default.replace("null", "–");
                let description = field.what.replace('|', "\\|");
                text += &format!(
                    "| `{}` | {} | {default} | {description} |\n",
                    field.path, field.kind
                );
            }
        }
    }
    text
}

#[test]
fn reference_page_lists_every_format() {
    let page = Path::new(env!("CARGO_MANIFEST_DIR")).join("../docs/formats-of-messages.md");
    let current = fs::read_to_string(&page).unwrap();
    let (handwritten, generated) = current.split_once(GENERATED_MARKER).unwrap();
    let expected = reference();
    if generated.trim_start() != expected.trim_start() {
        assert!(
            std::env::var_os("UPDATE_DOCS").is_some(),
            "run UPDATE_DOCS=1 cargo test -p hermod-formats"
        );
        fs::write(
            &page,
            format!("{handwritten}{GENERATED_MARKER}\n{expected}"),
        )
        .unwrap();
    }
}
