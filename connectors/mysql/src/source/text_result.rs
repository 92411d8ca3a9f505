//! Converts columns and values of arbitrary query results in the same way as those of captured
//! tables.

use hermod_sdk::Column;

use super::{
    catalog::text_encoding,
    codec::{column_type::MysqlCdcType, value::BinlogValueEncoding},
};

/// Writes the values of a result column as JSON.
#[derive(Clone, Debug)]
pub(crate) struct TextValueWriter(BinlogValueEncoding);

impl TextValueWriter {
    /// Writes a value as JSON. Returns whether it is a JSON `null`, as opposed to SQL NULL.
    pub(crate) fn write(&self, out: &mut Vec<u8>, text: &[u8]) -> bool {
        self.0.write_text_value(out, text)
    }
}

/// Returns the row schema column and value writer for a catalog type, or `None` if the type is
/// unsupported.
pub(crate) fn column(
    name: String,
    native: &str,
    is_nullable: bool,
) -> Option<(Column, TextValueWriter)> {
    let kind = MysqlCdcType::parse(native)?;
    let writer = TextValueWriter(text_encoding(&kind));
    Some((kind.column(name, false, is_nullable), writer))
}
