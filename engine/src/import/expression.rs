//! Converts Go Hermod expressions (`upper(source.name)`) and templates (`Dear {{.name}}`) to VRL.

use hermod_sdk::parse_number;
use serde_json::Value;

use super::{
    codegen::{VrlSnippet, VrlValueKind, ambiguous, read_path},
    function,
};

/// Maximum nesting depth of function calls.
const DEPTH_MAX: usize = 24;

/// A parsed expression.
#[derive(Clone, Debug, PartialEq)]
pub(super) enum LegacyExpression {
    Value(Value),
    /// The value at a path.
    Field(String),
    Call(String, Vec<LegacyExpression>),
    /// Parts of a template, to be concatenated.
    Template(Vec<LegacyExpression>),
}

impl LegacyExpression {
    /// Parses the value assigned to a field. A string can be a function call, a `source.PATH`
    /// reference, or a template.
    pub(super) fn parse(value: &Value) -> Self {
        match value {
            Value::String(text) => parse_at_depth(text, 0),
            other => Self::Value(other.clone()),
        }
    }

    /// Parses a template. Everything outside the placeholders is literal.
    pub(super) fn parse_template(text: &str) -> Self {
        template(text, 0).unwrap_or_else(|| Self::Value(text.into()))
    }

    /// Returns whether the expression has placeholders. Go Hermod does not expand them in field
    /// assignments.
    pub(super) fn is_template(&self) -> bool {
        matches!(self, Self::Template(_))
    }

    /// Returns the equivalent VRL expression.
    ///
    /// # Errors
    /// Fails if the expression has no VRL equivalent.
    pub(super) fn to_vrl(&self) -> Result<VrlSnippet, String> {
        match self {
            Self::Value(value) => Ok(VrlSnippet::literal(value)),
            Self::Field(path) => read_path(path).ok_or_else(|| ambiguous(path)),
            Self::Call(name, arguments) => function::call(name, arguments),
            Self::Template(parts) => {
                let parts = parts.iter().map(|part| Ok(part.to_vrl()?.as_text()));
                let parts: Vec<String> = parts.collect::<Result<_, String>>()?;
                Ok(VrlSnippet::new(
                    VrlValueKind::String,
                    format!("({})", parts.join(" + ")),
                ))
            }
        }
    }
}

fn parse_at_depth(text: &str, depth: usize) -> LegacyExpression {
    let text = text.trim();
    if text.is_empty() {
        return LegacyExpression::Value(Value::Null);
    }
    if let Some(path) = text.strip_prefix("source.") {
        return LegacyExpression::Field(path.to_owned());
    }
    if let Some(number) = number(text) {
        return LegacyExpression::Value(number);
    }
    match text {
        "true" => return LegacyExpression::Value(true.into()),
        "false" => return LegacyExpression::Value(false.into()),
        _ => {}
    }
    for quote in ['\'', '"'] {
        let inner = text
            .strip_prefix(quote)
            .and_then(|rest| rest.strip_suffix(quote));
        if let Some(inner) = inner {
            return LegacyExpression::Value(inner.into());
        }
    }
    let parsed = parse_call(text, depth).or_else(|| template(text, depth));
    parsed.unwrap_or_else(|| LegacyExpression::Value(text.into()))
}

/// Parses a number as Go Hermod does, dropping leading zeros. Unlike in Go Hermod, a number that
/// exceeds 64 bits keeps all its digits.
fn number(text: &str) -> Option<Value> {
    if !text.starts_with(|c: char| c.is_ascii_digit() || matches!(c, '-' | '+' | '.')) {
        return None;
    }
    let value: f64 = text.parse().ok().filter(|value: &f64| value.is_finite())?;
    if value.fract() == 0.0 && value.abs() < 9e15 {
        return Some((value as i64).into());
    }
    let number = parse_number(text).or_else(|| serde_json::Number::from_f64(value));
    number.map(Value::Number)
}

/// Parses `name(…)`. Returns `None` for text that merely looks like a call.
fn parse_call(text: &str, depth: usize) -> Option<LegacyExpression> {
    let (name, rest) = text.split_once('(')?;
    let name = name.trim();
    let inner = rest.strip_suffix(')')?;
    if depth >= DEPTH_MAX || !function::is_known(name) {
        return None;
    }
    let arguments = split_arguments(inner)?;
    let arguments = arguments
        .into_iter()
        .map(|argument| parse_at_depth(argument, depth + 1));
    Some(LegacyExpression::Call(
        name.to_ascii_lowercase(),
        arguments.collect(),
    ))
}

/// Splits arguments at top-level commas. Returns `None` if the parentheses are unbalanced.
fn split_arguments(text: &str) -> Option<Vec<&str>> {
    if text.trim().is_empty() {
        return Some(Vec::new());
    }
    let (mut depth, mut quote, mut start) = (0_usize, None, 0);
    let mut arguments = Vec::new();
    for (offset, ch) in text.char_indices() {
        if let Some(open_quote) = quote {
            quote = (ch != open_quote).then_some(open_quote);
            continue;
        }
        match ch {
            '\'' | '"' => quote = Some(ch),
            '(' => depth += 1,
            ')' => depth = depth.checked_sub(1)?,
            ',' if depth == 0 => {
                arguments.push(&text[start..offset]);
                start = offset + 1;
            }
            _ => {}
        }
    }
    arguments.push(&text[start..]);
    (depth == 0).then_some(arguments)
}

/// Parses a string with placeholders such as `{{.name}}` or `{{upper(source.name)}}`. Returns
/// `None` if it has none.
fn template(text: &str, depth: usize) -> Option<LegacyExpression> {
    let (mut rest, mut parts) = (text, Vec::new());
    while let Some((before, after)) = rest.split_once("{{") {
        let Some((placeholder, after)) = after.split_once("}}") else {
            break;
        };
        if !before.is_empty() {
            parts.push(LegacyExpression::Value(before.into()));
        }
        let placeholder = placeholder.trim();
        parts.push(match placeholder {
            "now" | "uuid" | "timestamp" => {
                LegacyExpression::Call(placeholder.to_owned(), Vec::new())
            }
            _ => parse_call(placeholder, depth).unwrap_or_else(|| {
                let path = placeholder.strip_prefix("source").unwrap_or(placeholder);
                LegacyExpression::Field(path.strip_prefix('.').unwrap_or(placeholder).to_owned())
            }),
        });
        rest = after;
    }
    if parts.is_empty() {
        return None;
    }
    if !rest.is_empty() {
        parts.push(LegacyExpression::Value(rest.into()));
    }
    Some(LegacyExpression::Template(parts))
}
