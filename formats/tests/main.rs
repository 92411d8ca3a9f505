//! Walks the list of formats: what each must have, whoever adds it, and what the book says of it.
#![expect(
    clippy::unwrap_used,
    reason = "a test may end on what it did not expect"
)]

use std::{fs, path::Path};

use hermod_formats::{FORMATS, Format, decoder, encoder};
use hermod_sdk::reference_keys;
use serde_json::{Value, json};

mod changes;
mod limits;
mod messages;
mod packed;
mod registry;
mod syslog;

/// Ends the part of the page that is by hand.
const MARK: &str =
    "<!-- From here on the page is written by `UPDATE_DOCS=1 cargo test -p hermod-formats`. -->";

/// Returns schema and example settings of each direction that a format has, with the key that asks for it.
fn sides(format: &Format) -> Vec<(&'static str, Value, Value)> {
    let decode = format
        .decode
        .map(|side| ("decode", side.schema(), side.example()));
    let encode = format
        .encode
        .map(|side| ("encode", side.schema(), side.example()));
    decode.into_iter().chain(encode).collect()
}

#[test]
fn every_format_describes_itself_and_takes_its_own_example() {
    assert!(FORMATS.is_sorted_by(|one, next| one.name < next.name));
    for format in FORMATS {
        let name = format.name;
        assert!(
            format.summary.ends_with('.') && !format.title.is_empty(),
            "{name}"
        );
        let sides = sides(format);
        assert!(!sides.is_empty(), "{name}");
        for (key, schema, example) in sides {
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

/// Returns what the book says of every format.
fn reference() -> String {
    let mut text = String::new();
    for format in FORMATS {
        text += &format!(
            "\n## `{}`: {}\n\n{}\n",
            format.name, format.title, format.summary
        );
        for (key, schema, example) in sides(format) {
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
            text += ":\n\n| key | type | default | what |\n|---|---|---|---|\n";
            for field in keys {
                let default = field.default.replace("null", "–");
                let what = field.what.replace('|', "\\|");
                text += &format!(
                    "| `{}` | {} | {default} | {what} |\n",
                    field.path, field.kind
                );
            }
        }
    }
    text
}

#[test]
fn the_page_of_the_book_lists_every_format() {
    let page = Path::new(env!("CARGO_MANIFEST_DIR")).join("../docs/formats-of-messages.md");
    let present = fs::read_to_string(&page).unwrap();
    let (notes, listed) = present.split_once(MARK).unwrap();
    let expected = reference();
    if listed.trim_start() != expected.trim_start() {
        assert!(
            std::env::var_os("UPDATE_DOCS").is_some(),
            "run UPDATE_DOCS=1 cargo test -p hermod-formats"
        );
        fs::write(&page, format!("{notes}{MARK}\n{expected}")).unwrap();
    }
}
