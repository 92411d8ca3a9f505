//! Derives column types from table map metadata.

use super::{RawColumnType, type_code};
use crate::source::codec::{
    binlog::BinlogParseError,
    column_type::MysqlCdcType,
    value::{
        BinlogValueEncoding,
        charset::{MysqlCharset, MysqlCharsetInfo, MysqlCharsets},
        escape, write_json_string,
    },
};

/// Builds columns by walking the parallel metadata lists of a table map event.
pub(crate) struct BinlogColumnBuilder<'a> {
    pub(crate) charsets: &'a MysqlCharsets,
    pub(crate) text_collations: std::slice::Iter<'a, u64>,
    pub(crate) enum_set_collations: std::slice::Iter<'a, u64>,
    pub(crate) enums: std::slice::Iter<'a, Vec<Vec<u8>>>,
    pub(crate) sets: std::slice::Iter<'a, Vec<Vec<u8>>>,
    pub(crate) signedness: &'a [u8],
    pub(crate) numeric_index: usize,
}

impl BinlogColumnBuilder<'_> {
    fn charset(
        &self,
        collation: Option<&u64>,
        column: &str,
        number: u8,
    ) -> Result<MysqlCharsetInfo, BinlogParseError> {
        let charset_info = self.charsets.get(collation.copied().unwrap_or(63));
        charset_info
            .cloned()
            .ok_or_else(|| BinlogParseError::UnsupportedType {
                column: column.to_owned(),
                number,
            })
    }

    /// Returns the character set of the next column, if it has one.
    pub(crate) fn next_charset(
        &mut self,
        raw: RawColumnType,
        name: &str,
    ) -> Result<Option<MysqlCharsetInfo>, BinlogParseError> {
        let collation = if raw.is_text(self.charsets.geometry_has_charset) {
            self.text_collations.next()
        } else if raw.is_enum_or_set() {
            self.enum_set_collations.next()
        } else {
            return Ok(None);
        };
        self.charset(collation, name, raw.code).map(Some)
    }

    /// Returns the type of the next column and the encoding of its values in a row image.
    pub(crate) fn next_column(
        &mut self,
        raw: RawColumnType,
        name: &str,
        charset_info: Option<MysqlCharsetInfo>,
    ) -> Result<(MysqlCdcType, BinlogValueEncoding), BinlogParseError> {
        let mut is_unsigned = false;
        if raw.is_numeric() {
            let byte = self
                .signedness
                .get(self.numeric_index / 8)
                .copied()
                .unwrap_or(0);
            is_unsigned = byte << (self.numeric_index % 8) & 0x80 != 0;
            self.numeric_index += 1;
        }
        if let Some(scalar) = scalar_column(raw, is_unsigned) {
            return Ok(scalar);
        }
        Ok(match (raw.code, charset_info) {
            (type_code::ENUM | type_code::SET, charset_info) => {
                let charset_info =
                    charset_info.map_or(MysqlCharset::Utf8, |charset_info| charset_info.charset);
                let is_enum = raw.code == type_code::ENUM;
                let lists = if is_enum {
                    &mut self.enums
                } else {
                    &mut self.sets
                };
                let labels = lists.next().map_or_default(Vec::as_slice);
                enum_or_set_column(labels, &charset_info, is_enum, raw.meta[1])
            }
            (_, Some(charset_info)) => string_column(raw, &charset_info),
            (number, None) => {
                return Err(BinlogParseError::UnsupportedType {
                    column: name.to_owned(),
                    number,
                });
            }
        })
    }
}

/// Returns the type and encoding of a column that has no character set or labels.
fn scalar_column(
    raw: RawColumnType,
    is_unsigned: bool,
) -> Option<(MysqlCdcType, BinlogValueEncoding)> {
    let [first, second] = raw.meta;
    // No server supports more than six fractional digits.
    let digits = first.min(6);
    let integer = |width| {
        let kind = MysqlCdcType::Integer { width, is_unsigned };
        let encoding = if is_unsigned {
            BinlogValueEncoding::Unsigned(width)
        } else {
            BinlogValueEncoding::Signed(width)
        };
        (kind, encoding)
    };
    Some(match raw.code {
        1 => integer(1),
        2 => integer(2),
        9 => integer(3),
        3 => integer(4),
        8 => integer(8),
        type_code::FLOAT => (MysqlCdcType::Float, BinlogValueEncoding::Float),
        type_code::DOUBLE => (MysqlCdcType::Double, BinlogValueEncoding::Double),
        type_code::DECIMAL => (
            MysqlCdcType::Decimal {
                precision: first,
                scale: second,
            },
            BinlogValueEncoding::Decimal(first.saturating_sub(second), second),
        ),
        type_code::YEAR => (MysqlCdcType::Year, BinlogValueEncoding::Year),
        10 | 14 => (MysqlCdcType::Date, BinlogValueEncoding::Date),
        11 => (MysqlCdcType::Time(0), BinlogValueEncoding::OldTime),
        12 => (MysqlCdcType::DateTime(0), BinlogValueEncoding::OldDateTime),
        7 => (
            MysqlCdcType::Timestamp(0),
            BinlogValueEncoding::OldTimestamp,
        ),
        17 => (
            MysqlCdcType::Timestamp(digits),
            BinlogValueEncoding::Timestamp(digits),
        ),
        18 => (
            MysqlCdcType::DateTime(digits),
            BinlogValueEncoding::DateTime(digits),
        ),
        19 => (
            MysqlCdcType::Time(digits),
            BinlogValueEncoding::Time(digits),
        ),
        16 => {
            let bits = u16::from(second) * 8 + u16::from(first);
            (
                MysqlCdcType::Bit(bits as u8),
                BinlogValueEncoding::Bits(bits.div_ceil(8) as u8),
            )
        }
        type_code::JSON => (MysqlCdcType::Json, BinlogValueEncoding::Json(first)),
        type_code::GEOMETRY => (MysqlCdcType::Geometry, BinlogValueEncoding::Bytes(first, 0)),
        type_code::VECTOR => (MysqlCdcType::Vector, BinlogValueEncoding::Bytes(first, 0)),
        _ => return None,
    })
}

fn enum_or_set_column(
    labels: &[Vec<u8>],
    charset: &MysqlCharset,
    is_enum: bool,
    width: u8,
) -> (MysqlCdcType, BinlogValueEncoding) {
    let texts: Vec<String> = labels
        .iter()
        .map(|label| {
            let mut json = Vec::new();
            charset.write(&mut json, label);
            serde_json::from_slice(&json).unwrap_or_default()
        })
        .collect();
    let encode_labels = |write: fn(&mut Vec<u8>, &[u8])| {
        let labels = texts.iter().map(|label| {
            let mut json = Vec::new();
            write(&mut json, label.as_bytes());
            json.into_boxed_slice()
        });
        labels.collect::<Vec<_>>()
    };
    if is_enum {
        let encoding = BinlogValueEncoding::Enum(width, encode_labels(write_json_string));
        return (MysqlCdcType::Enum(texts), encoding);
    }
    let encoding = BinlogValueEncoding::Set(width, encode_labels(escape));
    (MysqlCdcType::Set(texts), encoding)
}

/// Returns the type and encoding of a string column, or of a binary column if the character set is
/// `binary`.
fn string_column(
    raw: RawColumnType,
    charset_info: &MysqlCharsetInfo,
) -> (MysqlCdcType, BinlogValueEncoding) {
    let bytes = raw.max_length();
    let is_binary = matches!(charset_info.charset, MysqlCharset::Binary);
    let max_chars = bytes / charset_info.max_char_bytes.max(1);
    let prefix = if bytes > 255 { 2 } else { 1 };
    let charset = charset_info.charset.clone();
    let width = raw.meta[0];
    match raw.code {
        249..=252 if is_binary => (
            MysqlCdcType::Blob(width),
            BinlogValueEncoding::Bytes(width, 0),
        ),
        249..=252 => (
            MysqlCdcType::Text(width),
            BinlogValueEncoding::Text(width, charset),
        ),
        type_code::COMPRESSED_BLOB if is_binary => (
            MysqlCdcType::Blob(width),
            BinlogValueEncoding::CompressedBytes(width),
        ),
        type_code::COMPRESSED_BLOB => (
            MysqlCdcType::Text(width),
            BinlogValueEncoding::CompressedText(width, charset),
        ),
        // Compressed columns have one extra header byte that indicates whether the value is
        // compressed.
        type_code::COMPRESSED_VARCHAR if is_binary => (
            MysqlCdcType::Varbinary(bytes.saturating_sub(1)),
            BinlogValueEncoding::CompressedBytes(prefix),
        ),
        type_code::COMPRESSED_VARCHAR => {
            let max_chars = (bytes.saturating_sub(1)) / charset_info.max_char_bytes.max(1);
            (
                MysqlCdcType::Varchar(max_chars),
                BinlogValueEncoding::CompressedText(prefix, charset),
            )
        }
        type_code::STRING if is_binary => (
            MysqlCdcType::Binary(bytes),
            BinlogValueEncoding::Bytes(prefix, bytes as usize),
        ),
        type_code::STRING => (
            MysqlCdcType::Char(max_chars),
            BinlogValueEncoding::Char(prefix, charset),
        ),
        _ if is_binary => (
            MysqlCdcType::Varbinary(bytes),
            BinlogValueEncoding::Bytes(prefix, 0),
        ),
        _ => (
            MysqlCdcType::Varchar(max_chars),
            BinlogValueEncoding::Text(prefix, charset),
        ),
    }
}
