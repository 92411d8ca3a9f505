//! A minimal SQL tokenizer.

/// Returns the next keyword in uppercase, and the remainder.
pub(crate) fn next_keyword(text: &str) -> (String, &str) {
    let text = skip_trivia(text);
    let end = text.find(|c: char| !c.is_ascii_alphabetic());
    let (word, rest) = text.split_at(end.unwrap_or(text.len()));
    (word.to_ascii_uppercase(), rest)
}

/// Skips whitespace, comments, and MariaDB's `SET STATEMENT … FOR` prefix.
pub(crate) fn skip_trivia(text: &str) -> &str {
    let mut text = text.trim_start();
    loop {
        let rest = if let Some(comment) = text.strip_prefix("/*") {
            comment.split_once("*/").map(|(_, rest)| rest)
        } else if text.starts_with("-- ") || text.starts_with('#') {
            text.split_once('\n').map(|(_, rest)| rest)
        } else if text
            .get(..13)
            .is_some_and(|head| head.eq_ignore_ascii_case("SET STATEMENT"))
        {
            after_for_keyword(text)
        } else {
            None
        };
        match rest {
            Some(rest) => text = rest.trim_start(),
            None => return text,
        }
    }
}

/// Returns the text after the first unquoted `FOR` keyword.
fn after_for_keyword(text: &str) -> Option<&str> {
    let mut quote = None;
    for (index, ch) in text.char_indices() {
        match quote {
            Some(open) if ch == open => quote = None,
            None if matches!(ch, '\'' | '"' | '`') => quote = Some(ch),
            None if ch.is_whitespace() => {
                let rest = &text[index + ch.len_utf8()..];
                let is_for = rest
                    .get(..3)
                    .is_some_and(|word| word.eq_ignore_ascii_case("FOR"));
                if is_for && rest[3..].starts_with(char::is_whitespace) {
                    return Some(&rest[3..]);
                }
            }
            _ => {}
        }
    }
    None
}

/// Iterates over the words outside quotes and comments, each with the text that follows it.
pub(crate) fn words(text: &str) -> impl Iterator<Item = (&str, &str)> {
    let mut rest = text;
    std::iter::from_fn(move || {
        loop {
            rest = skip_trivia(rest);
            let first = rest.chars().next()?;
            if matches!(first, '\'' | '"' | '`') {
                rest = after_closing_quote(&rest[1..], first);
                continue;
            }
            let is_identifier_char = |c: char| c.is_alphanumeric() || matches!(c, '_' | '$');
            let end = rest.find(|c| !is_identifier_char(c)).unwrap_or(rest.len());
            if end == 0 {
                rest = &rest[first.len_utf8()..];
                continue;
            }
            let word = &rest[..end];
            rest = &rest[end..];
            return Some((word, rest));
        }
    })
}

/// Returns the text after the closing quote.
fn after_closing_quote(text: &str, quote: char) -> &str {
    let mut chars = text.char_indices();
    while let Some((index, ch)) = chars.next() {
        if ch == quote {
            return &text[index + 1..];
        }
        if ch == '\\' && quote != '`' {
            chars.next();
        }
    }
    ""
}
