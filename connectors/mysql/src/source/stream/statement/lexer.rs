//! Splits a logged statement into tokens.
//!
//! Source: MySQL manual, "Language Structure"; MariaDB, "Comment Syntax".

use super::StatementContext;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Token {
    /// A keyword, an unquoted identifier, or a run of digits.
    Word(String),
    /// A quoted identifier.
    Quoted(String),
    /// A string of ASCII characters without backslashes.
    Text(String),
    /// Any other string. Its value depends on the session's character set or SQL mode.
    OpaqueText,
    Symbol(char),
}

/// Returns the tokens of a statement, including those in comments that the server executes.
pub(super) fn tokenize(mut text: &str, context: StatementContext<'_>) -> Vec<Token> {
    let mut tokens = Vec::new();
    let mut is_in_executed_comment = false;
    while let Some(first) = text.chars().next() {
        let is_line_comment = first == '#'
            || text
                .strip_prefix("--")
                .is_some_and(|rest| rest.starts_with(|c: char| c.is_ascii_whitespace()));
        text = if first.is_ascii_whitespace() {
            &text[1..]
        } else if is_line_comment {
            text.split_once('\n').map_or("", |(_, rest)| rest)
        } else if let Some(comment) = text.strip_prefix("/*") {
            // The server blanks the `!` of a comment that it skipped because of its version.
            let executed = comment.strip_prefix("M!").filter(|_| context.is_mariadb);
            if let Some(code) = executed.or_else(|| comment.strip_prefix('!')) {
                is_in_executed_comment = true;
                code.trim_start_matches(|c: char| c.is_ascii_digit())
            } else {
                comment.split_once("*/").map_or("", |(_, rest)| rest)
            }
        } else if is_in_executed_comment && text.starts_with("*/") {
            is_in_executed_comment = false;
            &text[2..]
        } else {
            let (token, rest) = read_token(first, text, context);
            tokens.push(token);
            rest
        };
    }
    tokens
}

/// Reads the token at the start of `text`, whose first character is `first`.
fn read_token<'a>(first: char, text: &'a str, context: StatementContext<'_>) -> (Token, &'a str) {
    let is_word = |c: char| c.is_ascii_alphanumeric() || matches!(c, '_' | '$') || !c.is_ascii();
    if is_word(first) {
        let (word, rest) = text.split_at(text.find(|c| !is_word(c)).unwrap_or(text.len()));
        return (Token::Word(word.to_owned()), rest);
    }
    if first == '`' || first == '"' && context.has_ansi_quotes() {
        let (name, rest) = read_quoted(&text[1..], first, false);
        return (Token::Quoted(name), rest);
    }
    if !matches!(first, '\'' | '"') {
        return (Token::Symbol(first), &text[1..]);
    }
    let (value, rest) = read_quoted(&text[1..], first, context.has_backslash_escapes());
    if value.is_ascii() && !value.contains('\\') {
        (Token::Text(value), rest)
    } else {
        (Token::OpaqueText, rest)
    }
}

/// Reads up to the closing quote. Backslash escapes are kept as they are.
fn read_quoted(text: &str, quote: char, has_escapes: bool) -> (String, &str) {
    let mut value = String::new();
    let mut chars = text.char_indices().peekable();
    while let Some((index, ch)) = chars.next() {
        if ch == quote && chars.next_if(|(_, next)| *next == quote).is_none() {
            return (value, &text[index + 1..]);
        }
        value.push(ch);
        if ch == '\\' && has_escapes {
            value.extend(chars.next().map(|(_, escaped)| escaped));
        }
    }
    (value, "")
}

/// A cursor over tokens. Its searches skip everything in parentheses.
#[derive(Clone, Copy, Debug)]
pub(super) struct Tokens<'a>(pub(super) &'a [Token]);

impl<'a> Tokens<'a> {
    /// Consumes the space-separated keywords if they all follow.
    pub(super) fn eat(&mut self, keywords: &str) -> bool {
        let mut rest = self.0;
        for keyword in keywords.split(' ') {
            match rest {
                [Token::Word(word), tail @ ..] if word.eq_ignore_ascii_case(keyword) => rest = tail,
                _ => return false,
            }
        }
        self.0 = rest;
        true
    }

    /// Consumes the first of the alternatives that follows.
    pub(super) fn eat_any(&mut self, alternatives: &[&str]) -> bool {
        alternatives.iter().any(|keywords| self.eat(keywords))
    }

    pub(super) fn eat_symbol(&mut self, symbol: char) -> bool {
        match self.0 {
            [Token::Symbol(next), rest @ ..] if *next == symbol => {
                self.0 = rest;
                true
            }
            _ => false,
        }
    }

    /// Consumes an identifier. A keyword counts as one.
    pub(super) fn identifier(&mut self) -> Option<&'a str> {
        let [Token::Word(name) | Token::Quoted(name), rest @ ..] = self.0 else {
            return None;
        };
        self.0 = rest;
        Some(name.as_str())
    }

    /// Consumes a parenthesized group and returns its contents.
    pub(super) fn group(&mut self) -> Option<Self> {
        if !self.eat_symbol('(') {
            return None;
        }
        let (tokens, mut depth) = (self.0, 1_usize);
        let end = tokens.iter().position(|token| {
            match token {
                Token::Symbol('(') => depth += 1,
                Token::Symbol(')') => depth -= 1,
                _ => {}
            }
            depth == 0
        });
        let end = end.unwrap_or(tokens.len());
        self.0 = tokens.get(end + 1..).unwrap_or_default();
        Some(Self(&tokens[..end]))
    }

    /// Consumes one token or group.
    pub(super) fn skip(&mut self) {
        if self.group().is_none() {
            self.0 = self.0.get(1..).unwrap_or_default();
        }
    }

    /// Returns the tokens after the first occurrence of the keywords.
    pub(super) fn after(mut self, keywords: &str) -> Option<Self> {
        while !self.0.is_empty() {
            if self.eat(keywords) {
                return Some(self);
            }
            self.skip();
        }
        None
    }

    /// Returns whether any of the alternatives occurs.
    pub(super) fn has_any(self, alternatives: &[&str]) -> bool {
        let mut alternatives = alternatives.iter();
        alternatives.any(|keywords| self.after(keywords).is_some())
    }

    /// Returns whether a keyword occurs, even in parentheses.
    pub(super) fn has_nested(self, keyword: &str) -> bool {
        let mut tokens = self.0.iter();
        tokens.any(|token| matches!(token, Token::Word(word) if word.eq_ignore_ascii_case(keyword)))
    }

    /// Splits at commas.
    pub(super) fn split(mut self) -> Vec<Self> {
        let (mut parts, mut start) = (Vec::new(), self.0);
        while !self.0.is_empty() {
            let length = start.len() - self.0.len();
            if self.eat_symbol(',') {
                parts.push(Self(&start[..length]));
                start = self.0;
            } else {
                self.skip();
            }
        }
        parts.push(Self(start));
        parts
    }
}
