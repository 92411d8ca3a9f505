//! Formats values as SQL literals.

use std::borrow::Cow;

use hermod_connectors_kit::value::ExactValue;
use hermod_connectors_sql::sink::{offset_table::hex_literal, value::SqlRowCell};
use hermod_sdk::temporal::format_date_time;

use crate::client::quote_literal;

pub(crate) fn literal(cell: &SqlRowCell<'_>) -> String {
    match cell.value() {
        None => "NULL".to_owned(),
        // The server compares as `double`, so only the exact value finds a row by such a key.
        Some(ExactValue::Single(number)) => format!("{:e}", f64::from(*number)),
        Some(
            number @ (ExactValue::Fixed { .. } | ExactValue::Numeral(_) | ExactValue::Double(_)),
        ) => number.text().into_owned(),
        Some(ExactValue::Bytes(bytes)) => hex_literal(bytes),
        Some(value) => quote_literal(&text(value)),
    }
}

/// Returns a value as a string that the server reads. The session is in UTC.
pub(super) fn text<'a>(value: &'a ExactValue<'_>) -> Cow<'a, str> {
    match value {
        ExactValue::Timestamp(nanos) => format_date_time(*nanos).into(),
        _ => value.text(),
    }
}
