//! Trims a snapshot row for which the binlog had newer values in some columns.

use std::collections::HashMap;

use hermod_sdk::{Message, Operation, Payload, RowMetadata, Text};
use serde_json::value::RawValue;

use crate::source::codec::value::write_json_string;

/// Keeps only the key and the named columns, and turns the row into an update that leaves the other
/// columns unchanged.
pub(crate) fn retain_columns(mut message: Message, columns: &[Text]) -> Message {
    let Some(row) = message.row().cloned() else {
        return message;
    };
    let payload = message.payload.bytes();
    // The payload was just serialized as JSON.
    let fields: HashMap<String, &RawValue> = serde_json::from_slice(&payload).unwrap_or_default();
    let (mut out, mut absent) = (Vec::new(), Vec::new());
    for (index, column) in row.shape().columns().iter().enumerate() {
        let is_kept = column.key || columns.contains(&column.name);
        let Some(value) = fields.get(&*column.name).filter(|_| is_kept) else {
            absent.push(index as u16);
            continue;
        };
        out.push(if out.is_empty() { b'{' } else { b',' });
        write_json_string(&mut out, column.name.as_bytes());
        out.push(b':');
        out.extend_from_slice(value.get().as_bytes());
    }
    out.push(b'}');
    let nulls = row.json_nulls().iter().copied();
    let nulls: Vec<u16> = nulls.filter(|index| !absent.contains(index)).collect();
    message.set_row(Some(
        RowMetadata::new(row.shape().clone())
            .with_unchanged(absent)
            .with_json_nulls(nulls),
    ));
    message.operation = Operation::Update;
    message.payload = Payload::from(out);
    message
}

#[cfg(test)]
mod tests {
    use hermod_sdk::{Column, ColumnKind, RowSchema};

    use super::*;

    #[test]
    fn preserves_values_verbatim() {
        let mut id = Column::new("id", ColumnKind::Text);
        id.key = true;
        let column = |name: &str| Column::new(name, ColumnKind::Json);
        let schema = RowSchema::new(vec![column("a\""), id, column("b"), column("c")]);
        let text = r#"{"a\"":1.50,"id":"1","b":null,"c":null}"#;
        let row = RowMetadata::new(schema).with_json_nulls([2, 3]);
        let message = Message::new("1", text).with_row(row);
        let trimmed = retain_columns(message, &[Text::from("c"), Text::from("a\"")]);
        assert_eq!(trimmed.operation, Operation::Update);
        assert_eq!(trimmed.payload.bytes(), r#"{"a\"":1.50,"id":"1","c":null}"#);
        let row = trimmed.row().unwrap();
        assert_eq!((row.unchanged(), row.json_nulls()), (&[2][..], &[3][..]));
    }
}
