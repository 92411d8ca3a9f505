//! Serializes JSON values as human-friendly YAML.

use serde_json::{Map, Value};

/// Maximum width of a sequence or mapping written on one line.
const LINE_MAX: usize = 110;

/// Serializes a value as a YAML document.
pub(in crate::bundle) fn write(value: &Value) -> String {
    let mut text = String::new();
    write_block(value, 0, &mut text);
    text.trim_start_matches('\n').to_owned()
}

/// Writes a value in block style after a key or a dash.
fn write_block(value: &Value, depth: usize, text: &mut String) {
    let indent = "  ".repeat(depth);
    match value {
        Value::String(lines) if is_block(lines) => {
            text.push_str(if lines.ends_with('\n') {
                " |\n"
            } else {
                " |-\n"
            });
            for line in lines.strip_suffix('\n').unwrap_or(lines).split('\n') {
                if !line.is_empty() {
                    text.push_str(&indent);
                    text.push_str(line);
                }
                text.push('\n');
            }
        }
        Value::Array(items) if !fits_on_one_line(value, depth) => {
            text.push('\n');
            for item in items {
                text.push_str(&indent);
                text.push('-');
                let start = text.len();
                write_block(item, depth + 1, text);
                // The first entry of a mapping goes on the same line as the dash.
                if text[start..].starts_with('\n') {
                    text.replace_range(start..=start + indent.len() + 2, " ");
                }
            }
        }
        Value::Object(fields) if !fits_on_one_line(value, depth) => {
            text.push('\n');
            for (name, value) in fields {
                text.push_str(&indent);
                text.push_str(&scalar(name));
                text.push(':');
                write_block(value, depth + 1, text);
            }
        }
        _ => {
            text.push(' ');
            text.push_str(&flow(value));
            text.push('\n');
        }
    }
}

/// Returns whether a sequence or mapping is short and shallow enough for one line.
fn fits_on_one_line(value: &Value, depth: usize) -> bool {
    let has_lines = |value: &Value| value.as_str().is_some_and(is_block);
    let is_flat = |value: &Value| match value {
        Value::Array(items) => !items
            .iter()
            .any(|item| item.is_array() || item.is_object() || has_lines(item)),
        Value::Object(fields) => !fields
            .values()
            .any(|field| field.is_object() || has_lines(field)),
        other => !has_lines(other),
    };
    let fits = match value {
        Value::Array(items) => items.is_empty() || (depth > 1 && items.iter().all(is_flat)),
        Value::Object(fields) => fields.is_empty() || (depth > 2 && fields.values().all(is_flat)),
        _ => true,
    };
    fits && flow(value).len() + 2 * depth <= LINE_MAX
}

/// Formats a value in flow style, on one line.
fn flow(value: &Value) -> String {
    match value {
        Value::String(text) => scalar(text),
        Value::Array(items) => {
            let items: Vec<_> = items.iter().map(flow).collect();
            format!("[{}]", items.join(", "))
        }
        Value::Object(fields) if fields.is_empty() => "{}".to_owned(),
        Value::Object(fields) => format!("{{ {} }}", members(fields)),
        other => other.to_string(),
    }
}

fn members(fields: &Map<String, Value>) -> String {
    let members = fields
        .iter()
        .map(|(name, value)| format!("{}: {}", scalar(name), flow(value)));
    members.collect::<Vec<_>>().join(", ")
}

/// Returns whether a string is written as a block scalar.
fn is_block(text: &str) -> bool {
    let is_plain = |c: char| {
        c == '\n' || !(c.is_control() || matches!(c, '\u{feff}' | '\u{2028}' | '\u{2029}'))
    };
    text.trim_end_matches('\n').contains('\n')
        && !text.ends_with("\n\n")
        && !text.starts_with([' ', '\n'])
        && text.chars().all(is_plain)
}

/// Formats a string, quoting it if it could be parsed as something else.
fn scalar(text: &str) -> String {
    const WORDS: [&str; 7] = ["null", "true", "false", "yes", "no", "on", "off"];
    let is_safe = |c: char| c.is_ascii_alphanumeric() || matches!(c, '_' | '-' | '.' | '/' | ' ');
    let is_keyword = WORDS.iter().any(|word| word.eq_ignore_ascii_case(text));
    if text.starts_with(|c: char| c.is_ascii_alphabetic())
        && !text.ends_with(' ')
        && !is_keyword
        && text.chars().all(is_safe)
    {
        return text.to_owned();
    }
    let mut quoted = String::from('"');
    for ch in text.chars() {
        match ch {
            '"' => quoted.push_str("\\\""),
            '\\' => quoted.push_str("\\\\"),
            '\n' => quoted.push_str("\\n"),
            '\t' => quoted.push_str("\\t"),
            c if c.is_control() || matches!(c, '\u{feff}' | '\u{2028}' | '\u{2029}') => {
                quoted.push_str(&format!("\\u{:04x}", c as u32));
            }
            c => quoted.push(c),
        }
    }
    quoted.push('"');
    quoted
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::bundle::parse_yaml;

    #[test]
    fn output_round_trips() {
        let edge_cases = [
            "",
            " ",
            "a: b",
            "- x",
            "#",
            "null",
            "Yes",
            "5",
            "05",
            "1e3",
            "~",
            "é\u{7f}\r\n",
            "a\nb",
            "a\n\nb\n",
            " a\nb",
            "a\n\n",
            "*",
            "'\"\\",
            "a,b]",
            "\u{feff}x",
        ];
        let value = json!({
            "workflow": {"id": "w", "nodes": [
                {"id": "in", "type": "source", "ref_id": "a b", "x": 0, "y": -5},
                {"id": "shape", "config": {"vrl": ".a = 1\n  .b = \"x\"\n\n.c = 2", "deep": {"deeper": [{"a": [1, [2]]}, [], {}]}}}],
                "edges": [{"source_id": "in", "target_id": "shape", "label": "true"}]},
            "odd": edge_cases, "by: name": edge_cases.iter().map(|text| ((*text).to_owned(), json!(text))).collect::<Map<_, _>>(),
            "sources": [], "none": null, "big": 18_446_744_073_709_551_615_u64, "decimal": 1.5, "lists": [[1, 2], [[3]], ["a\nb"]]});
        let text = write(&value);
        let parsed = parse_yaml(&text).unwrap_or_else(|error| panic!("{error:?}\n{text}"));
        assert_eq!(parsed.0, value, "{text}");
        assert!(
            text.contains("- { id: in, type: source, ref_id: a b, x: 0, y: -5 }"),
            "{text}"
        );
        assert!(text.contains("vrl: |-\n"), "{text}");
    }
}
