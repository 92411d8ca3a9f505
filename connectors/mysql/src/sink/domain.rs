//! The values that MySQL's column types store unchanged (I12).

use hermod_connectors_kit::value::{Domain, NonFinite};
use hermod_sdk::{Column, ColumnKind, temporal::NANOS_PER_DAY};

const NANOS_PER_SECOND: i128 = 1_000_000_000;

/// The years 1 to 9999, in days since the Unix epoch.
const DAYS: std::ops::Range<i128> = -719_162..2_932_897;

/// A `time` is shorter than 839 hours.
const TIME_END: i128 = 839 * 3600 * NANOS_PER_SECOND;

pub(super) fn domain(column: &Column, charset: &str, is_mariadb: bool) -> Domain {
    let name = column.native.split(['(', ' ']).next().unwrap_or_default();
    let mut domain = match (name, labels(&column.native)) {
        ("year", _) => Domain::Year,
        ("enum" | "set", Some(labels)) => Domain::Labels {
            labels,
            is_set: name == "set",
        },
        _ => Domain::of(column),
    };

    match &mut domain {
        Domain::Float { non_finite, .. } => *non_finite = NonFinite::None,
        // MariaDB stores JSON as `longtext`.
        Domain::Json { has_doubles, .. } => *has_doubles = name == "json",
        Domain::Bytes { is_padded, .. } => *is_padded = name == "binary",
        Domain::Time { range, .. } => *range = 1 - TIME_END..TIME_END,
        Domain::Text(text) => {
            text.counts_bytes = name.ends_with("text") && charset.starts_with("utf8");
            text.trims_spaces = name == "char";
        }
        Domain::Timestamp(timestamp) => {
            timestamp.limit(DAYS, NANOS_PER_DAY);
            if column.kind == ColumnKind::Instant {
                // MariaDB 11.5 has extended the range from 2038 to 2106.
                timestamp.limit(
                    i128::from(!is_mariadb)..1 << (31 + u32::from(is_mariadb)),
                    NANOS_PER_SECOND,
                );
            }
            timestamp.has_zero_dates = true;
            timestamp.parses_text = true;
            timestamp.truncates = is_mariadb;
        }
        _ => {}
    }
    domain
}

/// Parses the labels of a type such as `enum('a','it''s')`, unless the catalog may have altered
/// one: it escapes some characters, and shows those beyond U+FFFF as `?`.
fn labels(native: &str) -> Option<Vec<String>> {
    let list = native
        .split_once("('")?
        .1
        .strip_suffix("')")
        .filter(|list| !list.contains(['?', '\\']))?;

    let mut labels = vec![String::new()];
    let mut characters = list.chars();
    while let Some(character) = characters.next() {
        // A quote is either doubled, or followed by a comma and the next label's quote.
        if character == '\'' && characters.next() == Some(',') {
            characters.next();
            labels.push(String::new());
        } else {
            labels.last_mut()?.push(character);
        }
    }
    Some(labels)
}
