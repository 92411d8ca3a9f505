//! Blocks of untyped cells: consecutive CSV rows as COPY text, which need no JSON on their way.

use std::{borrow::Cow, sync::Arc};

use hermod_formats::internal::{
    block::{self, MalformedBlock, NULL_FIELD},
    value_json::{PgJsonEncoding, PgValueFormat},
};
use hermod_sdk::{
    BlockColumn, BlockEncoding, ColumnKind, Message, RowBlock, RowMetadata, RowSchema,
};

/// A file's column has no PostgreSQL type.
const UNKNOWN_TYPE: BlockColumn = BlockColumn::new(0, -1);

/// Makes a message carry rows of a file. `locations` has the encoded location of each.
pub(crate) fn set_block(
    message: &mut Message,
    schema: &Arc<RowSchema>,
    rows: u32,
    data: Vec<u8>,
    locations: &[u8],
) {
    let formats = schema.columns().iter().map(|column| PgValueFormat {
        encoding: json_encoding(column.kind),
        delimiter: None,
    });
    let types = vec![UNKNOWN_TYPE; schema.columns().len()];
    let mut carried = RowBlock::new(BlockEncoding::PostgresText, rows, types, data.into());
    carried.layout = [&block::layout(formats, &[]), locations].concat().into();

    message.set_row(Some(RowMetadata::new(schema.clone())));
    message.set_block(Some(carried));
}

fn json_encoding(kind: ColumnKind) -> PgJsonEncoding {
    match kind {
        ColumnKind::Boolean => PgJsonEncoding::Boolean,
        ColumnKind::Integer | ColumnKind::Decimal | ColumnKind::Float => PgJsonEncoding::Number,
        _ => PgJsonEncoding::Text,
    }
}

/// Returns the records of a block of cells, as they are read one by one.
pub(super) fn records(cells: &Message) -> Result<Vec<Message>, MalformedBlock> {
    let mut records = block::expand(cells)?;
    for record in &mut records {
        record.set_row(None);
    }
    Ok(records)
}

/// Returns the fields of all rows in order, with their escapes.
pub(super) fn fields(cells: &RowBlock) -> impl Iterator<Item = &str> {
    let text = str::from_utf8(&cells.data).expect("a damaged row is never in a block");
    let mut start = 0;
    memchr::memchr2_iter(b'\t', b'\n', &cells.data).map(move |end| {
        let field = &text[start..end];
        start = end + 1;
        field
    })
}

/// Returns the text of a field, or `None` if it is missing.
pub(super) fn value<'a>(field: &'a str, null_values: &[String]) -> Option<Cow<'a, str>> {
    if field == NULL_FIELD {
        return None;
    }

    let mut text = Cow::Borrowed(field);
    if field.as_bytes().contains(&b'\\') {
        let mut bytes = Vec::with_capacity(field.len());
        block::unescape(field.as_bytes(), &mut bytes);
        text = Cow::Owned(String::from_utf8(bytes).expect("escapes stand for ASCII"));
    }
    null_values
        .iter()
        .all(|marker| *marker != text)
        .then_some(text)
}
