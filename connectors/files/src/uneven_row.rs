//! CSV rows whose field count differs from their header's.

use hermod_formats::{UnevenRows, records::columns::FieldCountMismatch};
use hermod_sdk::Message;

/// Records a mismatch in the metadata. Returns the reason if the row must become a dead letter.
pub(crate) fn flag(
    message: &mut Message,
    mismatch: Option<FieldCountMismatch>,
    header_fields: Option<usize>,
    policy: Option<UnevenRows>,
) -> Option<String> {
    let FieldCountMismatch { expected, found } = mismatch?;
    message
        .metadata
        .set("csv_fields_expected", expected.to_string());
    message.metadata.set("csv_fields_found", found.to_string());

    let is_rejected = match policy {
        Some(policy) => policy != UnevenRows::Keep,
        // I12: an unquoted delimiter moves every later value into the wrong column.
        None => found > header_fields.unwrap_or(expected),
    };
    is_rejected.then(|| {
        format!(
            "the row has {found} fields, but there are {expected} columns. Quote values that \
             contain the delimiter, or set `uneven_rows: keep`"
        )
    })
}

/// Returns whether [`flag`] has found too few fields in a row.
pub(crate) fn is_short(message: &Message) -> bool {
    let count = |key| message.metadata.get(key)?.parse::<usize>().ok();
    count("csv_fields_found") < count("csv_fields_expected")
}
