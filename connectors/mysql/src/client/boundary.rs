//! Checks that the text of a statement is exactly one statement.
//!
//! The session accepts several statements in a query, so a mistake in quoting could otherwise let a
//! name or a value start a statement of its own. The rules here are the server's for `utf8mb4` and
//! for the SQL modes that the session sets.

/// Returns whether a statement that is sent alone could not be taken for several.
pub(super) fn is_single(sql: &str) -> bool {
    !sql.contains(';') || is_self_contained(sql)
}

/// Returns whether a statement has no separator outside quotes, and leaves no quote or comment open
/// that would hide the next one. Comments, which the server may execute, must be free of both.
pub(super) fn is_self_contained(sql: &str) -> bool {
    let mut rest = sql.as_bytes();
    loop {
        let after = match rest {
            [] => return true,
            [b';' | b'#', ..] | [b'-', b'-', ..] => None,
            [quote @ (b'\'' | b'"' | b'`'), text @ ..] => skip_quoted(text, *quote),
            [b'/', b'*', text @ ..] => skip_comment(text),
            [_, after @ ..] => Some(after),
        };
        let Some(after) = after else {
            return false;
        };
        rest = after;
    }
}

/// Returns what follows the closing quote. A doubled quote counts as two quoted parts.
fn skip_quoted(mut text: &[u8], quote: u8) -> Option<&[u8]> {
    let has_escapes = quote != b'`';
    loop {
        let at = text
            .iter()
            .position(|byte| *byte == quote || (has_escapes && *byte == b'\\'))?;
        if text[at] == quote {
            return Some(&text[at + 1..]);
        }
        text = text.get(at + 2..)?;
    }
}

/// Returns what follows a comment that has no punctuation of significance.
fn skip_comment(text: &[u8]) -> Option<&[u8]> {
    let at = text.iter().position(|byte| b"*/;'\"`#-".contains(byte))?;
    text[at..].strip_prefix(b"*/")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn separators_count_only_outside_quotes() {
        for sql in [
            r#"SELECT ';', 'it''s;', 'a\';', '\\', ";", `a;``\`, -1"#,
            "SET a = 1 /*!50708 , b = 0 */",
            "SELECT '/* -- #'",
        ] {
            assert!(is_self_contained(sql), "{sql}");
        }
        for sql in [
            "SELECT 1; SELECT 2",
            r"SELECT '\\'; SELECT '",
            r"SELECT `\`; SELECT `",
            "SELECT 'open",
            r"SELECT 'open\",
            "SELECT 1 /* open",
            "SELECT 1 /* ' */; SELECT 2 /* ' */",
            "SELECT 1 -- '\n; SELECT 2 -- '",
            "SELECT 1 #",
        ] {
            assert!(!is_self_contained(sql), "{sql}");
        }
    }
}
