//! User-written statements with `$1`, `$2`, … placeholders, in the same syntax for all databases.

/// A statement, split at its placeholders.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct SqlStatementTemplate {
    parts: Vec<SqlTemplatePart>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum SqlTemplatePart {
    Text(String),
    /// A placeholder, with the index of its value.
    Placeholder(usize),
}

impl SqlStatementTemplate {
    /// Finds the placeholders in a statement, ignoring quoted text and comments. `escapes`
    /// specifies whether a backslash escapes a quote, as in MySQL.
    pub(super) fn parse(sql: &str, escapes: bool) -> Self {
        let mut parts = Vec::new();
        let (mut start, mut offset) = (0, 0);
        while offset < sql.len() {
            let rest = &sql[offset..];
            let follows_word =
                sql[..offset].ends_with(|c: char| c.is_alphanumeric() || "_$".contains(c));
            if let Some((index, length)) = parse_placeholder(rest).filter(|_| !follows_word) {
                parts.push(SqlTemplatePart::Text(sql[start..offset].to_owned()));
                parts.push(SqlTemplatePart::Placeholder(index));
                offset += length;
                start = offset;
            } else {
                offset += skip_len(rest, escapes, follows_word);
            }
        }
        parts.push(SqlTemplatePart::Text(sql[start..].to_owned()));
        Self { parts }
    }

    /// Returns the statement with each placeholder replaced by the result of the callback.
    pub(super) fn render(&self, mut placeholder: impl FnMut(usize) -> String) -> String {
        let parts = self.parts.iter().map(|part| match part {
            SqlTemplatePart::Text(text) => text.clone(),
            SqlTemplatePart::Placeholder(index) => placeholder(*index),
        });
        parts.collect()
    }

    /// Returns whether the statement uses the value at this index.
    pub(super) fn uses_parameter(&self, index: usize) -> bool {
        self.parts.contains(&SqlTemplatePart::Placeholder(index))
    }

    /// Returns the number of values that the statement takes.
    pub(super) fn parameter_count(&self) -> usize {
        let indexes = self.parts.iter().map(|part| match part {
            SqlTemplatePart::Text(_) => 0,
            SqlTemplatePart::Placeholder(index) => index + 1,
        });
        indexes.max().unwrap_or(0)
    }
}

/// Parses a placeholder such as `$12` at the start of the text. Returns the value's index and the
/// placeholder's length.
fn parse_placeholder(text: &str) -> Option<(usize, usize)> {
    let digits = text.strip_prefix('$')?;
    let length = digits.bytes().take_while(u8::is_ascii_digit).count();
    let number: usize = digits[..length].parse().ok()?;
    Some((number.checked_sub(1)?, 1 + length))
}

/// Returns the length of the leading token, which contains no placeholder.
fn skip_len(text: &str, escapes: bool, follows_word: bool) -> usize {
    let skip_past = |start: usize, end: &str| {
        let position = text[start..].find(end);
        position.map_or(text.len(), |offset| start + offset + end.len())
    };
    match text.as_bytes() {
        [quote @ (b'\'' | b'"' | b'`'), ..] => quoted_len(text, *quote, escapes && *quote != b'`'),
        [b'-', b'-', ..] => skip_past(2, "\n"),
        [b'/', b'*', ..] => skip_past(2, "*/"),
        // PostgreSQL dollar quoting: `$tag$ … $tag$`.
        [b'$', ..] if !follows_word => {
            let tag = text[1..].find(|c: char| !c.is_alphanumeric() && c != '_');
            match tag {
                Some(offset) if text[1 + offset..].starts_with('$') => {
                    skip_past(offset + 2, &text[..offset + 2])
                }
                _ => 1,
            }
        }
        _ => text.chars().next().map_or(1, char::len_utf8),
    }
}

/// Returns the length of a quoted string. A doubled quote is treated as two adjacent strings, which
/// has the same effect.
fn quoted_len(text: &str, quote: u8, escapes: bool) -> usize {
    let mut is_escaped = false;
    for (offset, byte) in text.bytes().enumerate().skip(1) {
        if is_escaped {
            is_escaped = false;
        } else if escapes && byte == b'\\' {
            is_escaped = true;
        } else if byte == quote {
            return offset + 1;
        }
    }
    text.len()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn finds_placeholders_outside_quotes_and_comments() {
        for (sql, escapes, expected) in [
            ("a = $1 AND b > $2", false, "a = <0> AND b > <1>"),
            ("f($2,$1)::int", false, "f(<1>,<0>)::int"),
            ("'$1' = $1", false, "'$1' = <0>"),
            (
                "'it''s $1' \"$1\" `$1` $1",
                false,
                "'it''s $1' \"$1\" `$1` <0>",
            ),
            (r"'\' || $1 || 'x'", false, r"'\' || <0> || 'x'"),
            (r"'\' || $1 || ' = $1", true, r"'\' || $1 || ' = <0>"),
            ("-- $1\n/* $1 */ $1", false, "-- $1\n/* $1 */ <0>"),
            ("$q$ $1 $q$ $$ $1 $$ $1", false, "$q$ $1 $q$ $$ $1 $$ <0>"),
            ("a$1 $0 $ é$1 'open $1", false, "a$1 $0 $ é$1 'open $1"),
        ] {
            let statement = SqlStatementTemplate::parse(sql, escapes);
            let rendered = statement.render(|index| format!("<{index}>"));
            assert_eq!(rendered, expected);
        }
        let statement = SqlStatementTemplate::parse("$1 $3", false);
        assert_eq!(
            (statement.parameter_count(), statement.uses_parameter(1)),
            (3, false)
        );
    }
}
