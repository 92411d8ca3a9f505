//! Parses the fields of a payload into the cells of their columns.

use std::borrow::Cow;

use hermod_sdk::{Text, internal::for_each_field};

use crate::sink::model::value::RawCell;

/// The payload fields that are not mapped fields, each with its value as JSON text.
pub(crate) type ExtraFields<'a> = Vec<(Cow<'a, str>, &'a str)>;

/// A payload field that is known in advance.
#[derive(Clone, Debug)]
pub(crate) struct MappedField {
    pub(crate) name: Text,
    /// The index of its column, unless it is not written.
    pub(crate) column: Option<usize>,
}

/// Parses a JSON object into `cells`, and returns its other fields.
pub(crate) fn parse_fields<'a>(
    fields: &[MappedField],
    body: &'a [u8],
    cells: &mut [RawCell<'a>],
) -> Result<ExtraFields<'a>, String> {
    let mut extra_fields = ExtraFields::new();
    // Fields usually arrive in row schema order.
    let mut next = 0;
    let result = for_each_field(body, |name, value| {
        let Some(index) = (next..fields.len())
            .chain(0..next)
            .find(|index| *fields[*index].name == *name)
        else {
            return extra_fields.push((name, value));
        };
        next = index + 1;
        if let Some(column) = fields[index].column {
            cells[column] = RawCell::from_json(value);
        }
    });

    result.map_err(|error| {
        let problem = if error.is_data() {
            "must be a JSON object for its fields to be mapped to columns"
        } else {
            "is not valid JSON"
        };
        format!(
            "payload {problem} (line {}, column {})",
            error.line(),
            error.column()
        )
    })?;
    Ok(extra_fields)
}
