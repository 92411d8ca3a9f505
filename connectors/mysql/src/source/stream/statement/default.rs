//! Derives the value that existing rows get in an added column from the column's definition.
//!
//! The catalog cannot be used for this, because the default may have changed since. Only values
//! that do not depend on the session or on rounding are derived; the others require a snapshot.
//!
//! Source: MySQL manual, "Data Type Default Values".

use serde_json::Value;

use super::{
    StatementContext,
    lexer::{Token, Tokens},
};
use crate::source::codec::literal::pad_decimal;

/// The literal in a `DEFAULT` clause.
enum DefaultLiteral {
    Null,
    Number(String),
    Text(String),
    /// A `NOT NULL` column without a default gets its type's zero value.
    Implicit,
}

/// Returns the value as JSON, or `None` if it is unknown. `definition` starts at the type.
pub(super) fn existing_value(
    mut definition: Tokens<'_>,
    context: StatementContext<'_>,
) -> Option<String> {
    if definition.has_any(&["AS", "AUTO_INCREMENT", "SERIAL"]) {
        return None;
    }
    let kind = definition.identifier()?.to_ascii_uppercase();
    let arguments = definition.group().map_or_default(Tokens::split);
    let literal = match definition.after("DEFAULT") {
        // The server takes the last of several.
        Some(default) if default.has_any(&["DEFAULT"]) => return None,
        Some(default) => parse_literal(default)?,
        None if definition.has_any(&["NOT NULL"]) => DefaultLiteral::Implicit,
        None => DefaultLiteral::Null,
    };
    let (number, text) = match &literal {
        DefaultLiteral::Null => return Some("null".to_owned()),
        DefaultLiteral::Number(number) => (number.as_str(), None),
        DefaultLiteral::Text(text) if text.is_empty() && context.is_empty_string_null() => {
            return None;
        }
        DefaultLiteral::Text(text) => (text.as_str(), Some(text.as_str())),
        DefaultLiteral::Implicit => ("0", Some("")),
    };
    match &*kind {
        "TINYINT" | "SMALLINT" | "MEDIUMINT" | "INT" | "INTEGER" | "BIGINT" | "BOOL"
        | "BOOLEAN" => Some(number.parse::<i128>().ok()?.to_string()),
        // Both types represent small integers exactly.
        "FLOAT" | "DOUBLE" => Some(number.parse::<i16>().ok()?.to_string()),
        "DECIMAL" | "NUMERIC" => {
            let scale = match arguments.get(1).copied() {
                Some(mut scale) => scale.identifier()?.parse().ok()?,
                None => 0,
            };
            pad_decimal(number, scale)
        }
        "CHAR" | "VARCHAR" | "TINYTEXT" | "TEXT" | "MEDIUMTEXT" | "LONGTEXT" => json_string(text?),
        "ENUM" => {
            // A default matches its label by the column's collation, so it may be spelled
            // differently.
            let mut labels = arguments.iter().map(|label| match label.0 {
                [Token::Text(label)] => Some(label.as_str()),
                _ => None,
            });
            let label = match literal {
                DefaultLiteral::Implicit => labels.next()?,
                _ => labels.find(|label| *label == text)?,
            };
            json_string(label?)
        }
        _ => None,
    }
}

/// Formats a string, unless it ends with spaces, which some types remove.
fn json_string(text: &str) -> Option<String> {
    (!text.ends_with(' ')).then(|| Value::from(text).to_string())
}

/// Parses a literal that is not part of a longer expression.
fn parse_literal(mut tokens: Tokens<'_>) -> Option<DefaultLiteral> {
    let literal = if tokens.eat("NULL") {
        DefaultLiteral::Null
    } else if tokens.eat("TRUE") {
        DefaultLiteral::Number("1".to_owned())
    } else if tokens.eat("FALSE") {
        DefaultLiteral::Number("0".to_owned())
    } else if let [Token::Text(text), ..] = tokens.0 {
        tokens.skip();
        DefaultLiteral::Text(text.clone())
    } else {
        let sign = if tokens.eat_symbol('-') { "-" } else { "" };
        let mut number = format!("{sign}{}", digits(&mut tokens)?);
        if tokens.eat_symbol('.') {
            number = format!("{number}.{}", digits(&mut tokens)?);
        }
        DefaultLiteral::Number(number)
    };
    matches!(tokens.0.first(), None | Some(Token::Word(_))).then_some(literal)
}

fn digits<'a>(tokens: &mut Tokens<'a>) -> Option<&'a str> {
    let [Token::Word(word), ..] = tokens.0 else {
        return None;
    };
    tokens.skip();
    let is_number = word.bytes().all(|byte| byte.is_ascii_digit());
    is_number.then_some(word.as_str())
}
