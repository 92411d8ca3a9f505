//! Parses YAML 1.2 (core schema) into JSON values, recording the line of each value.
//!
//! Numbers that are also valid JSON keep their notation. Any other plain scalar that is not null or
//! a boolean is a string, so `05` and `0x1f` are preserved as written.

mod writer;

use std::collections::HashMap;

use granit_parser::{ErrorKind, Event, Parser, ScalarStyle, ScanError, Span, Tag};
use serde_json::{Map, Value};

use super::{DocumentSyntaxError, LineIndex, child_pointer};
pub(super) use writer::write;

/// Maximum number of values in a document after alias expansion. A few lines of YAML can expand to
/// billions.
const VALUES_MAX: usize = 200_000;

/// Maximum nesting depth of sequences and mappings. Other components cannot read JSON that is
/// nested deeper.
const NESTING_MAX: usize = hermod_sdk::NESTING_MAX + 1;

/// Parses YAML text that contains exactly one document.
pub(super) fn parse(text: &str) -> Result<(Value, LineIndex), DocumentSyntaxError> {
    let mut builder = YamlValueBuilder {
        text,
        events: Parser::new_from_str(text),
        anchors: HashMap::new(),
        lines: LineIndex::new(),
        values: 0,
    };
    loop {
        match builder.next_event()? {
            (Event::StreamStart { .. } | Event::DocumentStart { .. }, _) => {}
            (Event::StreamEnd { .. }, _) => {
                return Err(DocumentSyntaxError::at(
                    1,
                    "the file contains no YAML document",
                ));
            }
            first => {
                let value = builder.value(first, "")?;
                builder.end()?;
                return Ok((value, builder.lines));
            }
        }
    }
}

struct YamlValueBuilder<'a> {
    text: &'a str,
    events: Parser<'a, granit_parser::StrInput<'a>>,
    anchors: HashMap<usize, (Value, usize)>,
    lines: LineIndex,
    values: usize,
}

impl<'a> YamlValueBuilder<'a> {
    fn next_event(&mut self) -> Result<(Event<'a>, Span), DocumentSyntaxError> {
        match self.events.next() {
            Some(Ok(next)) => Ok(next),
            Some(Err(error)) => Err(syntax_error(self.text, &error)),
            None => Err(DocumentSyntaxError {
                line: None,
                pointer: String::new(),
                message: "unexpected end of input".into(),
            }),
        }
    }

    fn end(&mut self) -> Result<(), DocumentSyntaxError> {
        loop {
            match self.next_event()? {
                (Event::DocumentEnd { .. }, _) => {}
                (Event::StreamEnd { .. }, _) => return Ok(()),
                (_, span) => {
                    return Err(DocumentSyntaxError::at(
                        span.start.line(),
                        "the file contains more than one YAML document",
                    ));
                }
            }
        }
    }

    fn value(
        &mut self,
        next: (Event<'a>, Span),
        pointer: &str,
    ) -> Result<Value, DocumentSyntaxError> {
        let (event, span) = next;
        let line = span.start.line();
        self.lines.entry(pointer.to_owned()).or_insert(line);
        self.count(1, line)?;
        let values_before = self.values;
        let height = match &event {
            Event::SequenceStart { .. } | Event::MappingStart { .. } => 1,
            Event::Alias { anchor_id, .. } => self
                .anchors
                .get(anchor_id)
                .map_or(0, |anchored| height(&anchored.0)),
            _ => 0,
        };
        if pointer.matches('/').count() + height > NESTING_MAX {
            let message = format!("nested more than {NESTING_MAX} levels deep");
            return Err(DocumentSyntaxError::at(line, message));
        }
        let (value, anchor) = match event {
            Event::Scalar {
                value: text,
                style,
                anchor_id,
                tag,
                ..
            } => (scalar(&text, style, tag.as_deref(), line)?, anchor_id),
            Event::SequenceStart { anchor_id, .. } => (self.sequence(pointer)?, anchor_id),
            Event::MappingStart { anchor_id, .. } => (self.mapping(pointer)?, anchor_id),
            Event::Alias { anchor_id, .. } => return self.alias(anchor_id, line),
            _ => return Err(DocumentSyntaxError::at(line, "expected a value")),
        };
        if anchor > 0 {
            self.anchors
                .insert(anchor, (value.clone(), self.values - values_before + 1));
        }
        Ok(value)
    }

    fn sequence(&mut self, pointer: &str) -> Result<Value, DocumentSyntaxError> {
        let mut items = Vec::new();
        loop {
            match self.next_event()? {
                (Event::SequenceEnd { .. }, _) => return Ok(Value::Array(items)),
                next => {
                    let child = format!("{pointer}/{}", items.len());
                    items.push(self.value(next, &child)?);
                }
            }
        }
    }

    fn mapping(&mut self, pointer: &str) -> Result<Value, DocumentSyntaxError> {
        let mut fields = Map::new();
        loop {
            let (event, span) = self.next_event()?;
            let line = span.start.line();
            let name = match event {
                Event::MappingEnd { .. } => return Ok(Value::Object(fields)),
                Event::Scalar { value, .. } => value.into_owned(),
                _ => return Err(DocumentSyntaxError::at(line, "keys must be strings")),
            };
            let child = child_pointer(pointer, &name);
            if name == "<<" {
                let message = "merge keys (`<<`) are not supported. Repeat the values explicitly";
                return Err(DocumentSyntaxError::at_key(line, child, message));
            }
            if fields.contains_key(&name) {
                let message = format!("duplicate key `{name}`");
                return Err(DocumentSyntaxError::at_key(line, child, message));
            }
            // A member is best located by its key.
            self.lines.insert(child.clone(), line);
            let next = self.next_event()?;
            let value = self.value(next, &child)?;
            fields.insert(name, value);
        }
    }

    fn alias(&mut self, anchor: usize, line: usize) -> Result<Value, DocumentSyntaxError> {
        let Some((value, size)) = self.anchors.get(&anchor) else {
            return Err(DocumentSyntaxError::at(
                line,
                "an alias cannot be used inside its own anchor",
            ));
        };
        let (value, size) = (value.clone(), *size);
        self.count(size, line)?;
        Ok(value)
    }

    fn count(&mut self, values: usize, line: usize) -> Result<(), DocumentSyntaxError> {
        self.values += values;
        if self.values > VALUES_MAX {
            return Err(DocumentSyntaxError::at(
                line,
                format!("the document contains more than {VALUES_MAX} values"),
            ));
        }
        Ok(())
    }
}

/// Returns the nesting depth of a value, including the value itself.
fn height(value: &Value) -> usize {
    match value {
        Value::Array(items) => 1 + items.iter().map(height).max().unwrap_or(0),
        Value::Object(fields) => 1 + fields.values().map(height).max().unwrap_or(0),
        _ => 0,
    }
}

fn scalar(
    text: &str,
    style: ScalarStyle,
    tag: Option<&Tag>,
    line: usize,
) -> Result<Value, DocumentSyntaxError> {
    let is_plain = match tag.and_then(core_tag) {
        None if tag.is_some() => {
            return Err(DocumentSyntaxError::at(
                line,
                "custom YAML tags are not supported",
            ));
        }
        Some("str") => false,
        Some(_) => true,
        None => matches!(style, ScalarStyle::Plain { .. }),
    };
    if !is_plain {
        return Ok(Value::from(text));
    }
    Ok(match text {
        "" | "~" | "null" | "Null" | "NULL" => Value::Null,
        "true" | "True" | "TRUE" => Value::Bool(true),
        "false" | "False" | "FALSE" => Value::Bool(false),
        _ => match hermod_sdk::parse_number(text) {
            Some(number) => Value::Number(number),
            None => Value::from(text),
        },
    })
}

/// Returns the name of a tag of YAML's core schema, such as `str`.
fn core_tag(tag: &Tag) -> Option<&str> {
    (tag.handle() == "tag:yaml.org,2002:").then(|| tag.suffix())
}

/// Rewords the parser's errors for common mistakes, which it describes in terms of its grammar.
fn syntax_error(text: &str, error: &ScanError) -> DocumentSyntaxError {
    const TAB: &str = "this line is indented with a tab. Indent with spaces";
    let (line, parser_message) = (error.marker().line(), error.info());
    let (line, message) = match error.kind() {
        ErrorKind::TabInBlockIndentation
        | ErrorKind::TabInIndentation
        | ErrorKind::TabAtBlockScalarStart => (line, TAB),
        // The parser points at the value that precedes the tab.
        ErrorKind::TabInPlainScalar => (next_tab_indented_line(text, line).unwrap_or(line), TAB),
        ErrorKind::ExpectedBlockMappingKey => (
            line,
            "expected a key. Check that this line is indented like the other keys of its object",
        ),
        ErrorKind::ExpectedBlockSequenceEntry => (
            line,
            "expected a list item. Check that this line is indented like the other items of its list",
        ),
        ErrorKind::MappingValueNotAllowed => (
            line,
            "unexpected `:`. Check this line's indentation, and quote any value that contains `: `",
        ),
        _ if is_at_unquoted_reference(text, error) => (
            line,
            "`${…}` must be quoted inside `{ }` or `[ ]`. Put quotes around the value, as in `\"${env:NAME}\"`",
        ),
        _ => (line, parser_message.as_str()),
    };
    DocumentSyntaxError::at(line, format!("invalid YAML: {message}"))
}

/// Returns whether the parser stopped at the brace of `${`, taking it for the start of a mapping.
fn is_at_unquoted_reference(text: &str, error: &ScanError) -> bool {
    let marker = error.marker();
    let line = text.lines().nth(marker.line().saturating_sub(1));
    let from_previous = line
        .unwrap_or_default()
        .chars()
        .skip(marker.col().saturating_sub(1));
    from_previous.take(2).eq("${".chars())
}

/// Returns the number of the first nonblank line after `line` that has a tab in its indentation.
fn next_tab_indented_line(text: &str, line: usize) -> Option<usize> {
    let is_tab_indented =
        |text: &str| text.trim_start_matches(' ').starts_with('\t') && !text.trim().is_empty();
    let offset = text.lines().skip(line).position(is_tab_indented)?;
    Some(line + offset + 1)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn preserves_values_number_notation_and_lines() {
        let text = "# head\na: 1\nb:\n  - 0.10\n  - {c/d: x, e: ~}\nf: 05\ng: 12345678901234567890123\nh: \"5\"\ni: yes\nj: 1E400\n";
        let (value, lines) = parse(text).unwrap();
        assert_eq!(
            value.to_string(),
            r#"{"a":1,"b":[0.10,{"c/d":"x","e":null}],"f":"05","g":12345678901234567890123,"h":"5","i":"yes","j":1e+400}"#
        );
        for (pointer, line) in [
            ("/a", 2),
            ("/b", 3),
            ("/b/0", 4),
            ("/b/1/c~1d", 5),
            ("/i", 9),
        ] {
            assert_eq!(lines.get(pointer), Some(&line), "{pointer}");
        }
    }

    #[test]
    fn expands_aliases_up_to_limit() {
        let (value, _) = parse("a: &x {k: [1, 2]}\nb: *x\n").unwrap();
        assert_eq!(value["b"], json!({"k": [1, 2]}));
        let mut bomb = "a0: &a0 [x, x, x, x, x, x, x, x, x, x]\n".to_owned();
        for n in 1..9 {
            let aliases = vec![format!("*a{}", n - 1); 10].join(", ");
            bomb += &format!("a{n}: &a{n} [{aliases}]\n");
        }
        assert!(parse(&bomb).unwrap_err().message.contains("more than"));
    }

    #[test]
    fn i9_nesting_limit_applies_through_aliases() {
        let nested = |levels: usize| format!("{}{}", "[".repeat(levels), "]".repeat(levels));
        assert!(parse(&nested(NESTING_MAX)).is_ok());
        let deeper = nested(NESTING_MAX + 1);
        let half = nested(NESTING_MAX / 2);
        let aliased = format!("a: &a {half}\nb: &b {}", half.replace("[]", "[*a]"));
        for (text, line) in [(deeper, 1), (aliased, 2)] {
            let error = parse(&text).unwrap_err();
            let expected = (Some(line), "nested more than 128 levels deep");
            assert_eq!((error.line, &*error.message), expected);
        }
    }

    #[test]
    fn errors_report_line() {
        for (text, line) in [
            ("a: 1\na: 2\n", Some(2)),
            ("a: [1\nb: 2\n", Some(2)),
            ("a: 1\n---\nb: 2\n", Some(2)),
            ("a: !mine 1\n", Some(1)),
            ("x: &x {y: 1}\nz:\n  <<: *x\n", Some(3)),
            ("", Some(1)),
        ] {
            let error = parse(text).unwrap_err();
            assert_eq!(error.line, line, "{text:?}: {error:?}");
        }
    }

    #[test]
    fn common_syntax_errors_name_the_line_and_the_fix() {
        for (text, line, fix) in [
            ("a:\n  b: c\n\td: 1\n", 3, "Indent with spaces"),
            ("a:\n  b: c\n\t\n\n \td: 1\n", 5, "Indent with spaces"),
            ("a:\n\tb: 1\n", 2, "Indent with spaces"),
            ("a:\n  b:\n    - {c: 1}\n   d: 1\n", 4, "indented like"),
            ("a:\n  b: c\n    d: 1\n", 3, "this line's indentation"),
            ("a: b: c\n", 1, "quote any value"),
            ("a:\n  - { b: é, c: ${env:X} }\n", 2, "must be quoted"),
            ("a: [x/${env:X}/y]\n", 1, "must be quoted"),
        ] {
            let error = parse(text).unwrap_err();
            assert_eq!(error.line, Some(line), "{text:?}: {error:?}");
            assert!(error.message.contains(fix), "{text:?}: {error:?}");
        }
    }

    #[test]
    fn parses_json_as_yaml() {
        let (value, _) = parse("{\"a\": [1, true, null, \"x\"]}").unwrap();
        assert_eq!(value, json!({"a": [1, true, null, "x"]}));
    }
}
