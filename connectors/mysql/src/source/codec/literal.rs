//! Converts payload values back to the text that a SELECT returns for them.

use base64::{Engine as _, engine::general_purpose::STANDARD};
use hermod_sdk::Decimal;
use serde_json::Value;

use super::column_type::MysqlCdcType;

/// Formats a decimal with exactly `scale` fractional digits. Returns `None` if it is not a plain
/// decimal number or would have to be rounded.
pub(crate) fn pad_decimal(text: &str, scale: usize) -> Option<String> {
    let number = Decimal::parse(text)
        .filter(|_| !text.contains(['e', 'E']))?
        .canonical()?;
    let (whole, fraction) = number.split_once('.').unwrap_or((&number, ""));
    let point = if scale == 0 { "" } else { "." };
    (fraction.len() <= scale).then(|| format!("{whole}{point}{fraction:0<scale$}"))
}

/// Returns the text of a key column's value, or `None` if the value does not suit the type. The
/// text of a number consists only of digits, a sign and a point, so it is safe in SQL.
pub(crate) fn key_text(kind: &MysqlCdcType, value: &Value) -> Option<Vec<u8>> {
    let text = match value {
        Value::Number(number) => number.to_string(),
        Value::String(text) => text.clone(),
        _ => return None,
    };
    let text = match kind {
        MysqlCdcType::Integer { .. } | MysqlCdcType::Year => pad_decimal(&text, 0)?,
        MysqlCdcType::Decimal { scale, .. } => pad_decimal(&text, usize::from(*scale))?,
        MysqlCdcType::Binary(_) | MysqlCdcType::Varbinary(_) => return STANDARD.decode(text).ok(),
        MysqlCdcType::Date
        | MysqlCdcType::Time(_)
        | MysqlCdcType::DateTime(_)
        | MysqlCdcType::Timestamp(_) => {
            // Sessions are in UTC.
            let text = text.trim_end_matches('Z').replace('T', " ");
            let is_temporal = |c: char| c.is_ascii_digit() || "-: .".contains(c);
            text.chars().all(is_temporal).then_some(text)?
        }
        _ => text,
    };
    Some(text.into_bytes())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn key_values_become_the_text_of_a_result() {
        for (kind, json, expected) in [
            ("int", "-7", Some("-7")),
            ("int", "0", Some("0")),
            ("int", r#""1 OR 1""#, None),
            ("decimal(5,2)", "1.5", Some("1.50")),
            ("decimal(5,2)", "-0.000", Some("0.00")),
            ("decimal(5,2)", "1.005", None),
            ("varbinary(2)", r#""YWI=""#, Some("ab")),
            (
                "timestamp(1)",
                r#""2026-01-02T03:04:05.6Z""#,
                Some("2026-01-02 03:04:05.6"),
            ),
            ("varchar(9)", "null", None),
        ] {
            let value: Value = serde_json::from_str(json).unwrap();
            let text = key_text(&MysqlCdcType::parse(kind).unwrap(), &value);
            assert_eq!(
                text.as_deref(),
                expected.map(str::as_bytes),
                "{kind} {json}"
            );
        }
    }
}
