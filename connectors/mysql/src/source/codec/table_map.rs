//! Table map events, which describe a table ahead of its row events.

mod column;

use std::sync::Arc;

use hermod_sdk::{CaptureMethod, RowOrigin, RowSchema, SourceSystem};

use super::{
    binlog::{BinlogParseError, bytes::BinlogCursor},
    column_type::MysqlCdcType,
    value::{BinlogValueEncoding, charset::MysqlCharsets},
};
use column::BinlogColumnBuilder;

/// Parser for table map events, which describe a table as of the time its rows changed.
pub(crate) struct TableMap;

#[derive(Clone, Debug)]
pub(crate) struct MappedColumn {
    pub(crate) name: String,
    pub(crate) kind: MysqlCdcType,
    pub(crate) encoding: BinlogValueEncoding,
    /// The name of its character set, or empty if it holds no text.
    pub(crate) charset: String,
    pub(crate) is_case_sensitive: bool,
    pub(crate) is_nullable: bool,
    /// Its position in the key, from 0.
    pub(crate) key_position: Option<usize>,
    /// Whether messages include the column. The binlog has values for the others too.
    pub(crate) is_captured: bool,
}

impl MappedColumn {
    pub(crate) fn is_key(&self) -> bool {
        self.key_position.is_some()
    }
}

/// Returns the schema of the captured columns.
pub(crate) fn row_schema(mapped: &[MappedColumn]) -> Arc<RowSchema> {
    let positions = mapped.iter().filter_map(|column| column.key_position);
    let has_own_order = !positions.is_sorted();

    let columns = mapped.iter().filter(|it| it.is_captured).map(|it| {
        let mut column = it.kind.column(&*it.name, it.is_key(), it.is_nullable);
        column.ignores_case = column.key && !it.charset.is_empty() && !it.is_case_sensitive;
        column.key_position = it
            .key_position
            .filter(|_| has_own_order)
            .map(|at| at as u16);
        column
    });
    let origin = RowOrigin::new(SourceSystem::Mysql, CaptureMethod::Cdc);
    RowSchema::with_origin(columns.collect(), origin)
}

/// Column type codes used in binlog events.
mod type_code {
    pub(crate) const FLOAT: u8 = 4;
    pub(crate) const DOUBLE: u8 = 5;
    pub(crate) const YEAR: u8 = 13;
    pub(crate) const VARCHAR: u8 = 15;
    pub(crate) const COMPRESSED_BLOB: u8 = 140;
    pub(crate) const COMPRESSED_VARCHAR: u8 = 141;
    pub(crate) const VECTOR: u8 = 242;
    pub(crate) const JSON: u8 = 245;
    pub(crate) const DECIMAL: u8 = 246;
    pub(crate) const ENUM: u8 = 247;
    pub(crate) const SET: u8 = 248;
    pub(crate) const VAR_STRING: u8 = 253;
    pub(crate) const STRING: u8 = 254;
    pub(crate) const GEOMETRY: u8 = 255;
}

/// A column type code and its metadata bytes.
#[derive(Clone, Copy, Debug)]
struct RawColumnType {
    code: u8,
    meta: [u8; 2],
}

impl RawColumnType {
    /// Reads the metadata bytes for a type code.
    ///
    /// Source: MySQL, `Table_map_event`, "Table_map_event column types: numerical identifier and
    /// metadata".
    fn read(code: u8, reader: &mut BinlogCursor<'_>) -> Result<Self, BinlogParseError> {
        let width = match code {
            type_code::FLOAT
            | type_code::DOUBLE
            | 17..=19
            | type_code::VECTOR
            | type_code::JSON
            | type_code::COMPRESSED_BLOB
            | 249..=252
            | type_code::GEOMETRY => 1,
            16
            | type_code::VARCHAR
            | type_code::COMPRESSED_VARCHAR
            | type_code::DECIMAL..=type_code::SET
            | type_code::VAR_STRING
            | type_code::STRING => 2,
            _ => 0,
        };
        let mut meta = [0; 2];
        meta[..width].copy_from_slice(reader.take(width)?);
        let mut raw = Self { code, meta };
        // ENUM and SET are logged as STRING with the real type in the metadata, which also holds
        // the two high bits of lengths above 255.
        if code == type_code::STRING && matches!(meta[0], type_code::ENUM | type_code::SET) {
            raw.code = meta[0];
        }
        Ok(raw)
    }

    /// Returns the maximum length of a string or binary value, in bytes.
    fn max_length(self) -> u32 {
        let [first, second] = self.meta.map(u32::from);
        match self.code {
            type_code::STRING if first & 0x30 != 0x30 => ((first & 0x30) ^ 0x30) << 4 | second,
            type_code::STRING => second,
            _ => second << 8 | first,
        }
    }

    fn is_numeric(self) -> bool {
        matches!(
            self.code,
            1..=3
                | type_code::FLOAT
                | type_code::DOUBLE
                | 8
                | 9
                | type_code::YEAR
                | type_code::DECIMAL
        )
    }

    /// Returns whether the column has an entry in the list of character sets.
    ///
    /// Source: MySQL and MariaDB, `is_character_type`.
    fn is_text(self, has_geometries: bool) -> bool {
        match self.code {
            type_code::GEOMETRY => has_geometries,
            type_code::VARCHAR
            | type_code::COMPRESSED_BLOB
            | type_code::COMPRESSED_VARCHAR
            | type_code::VECTOR
            | 249..=252
            | type_code::VAR_STRING
            | type_code::STRING => true,
            _ => false,
        }
    }

    fn is_enum_or_set(self) -> bool {
        matches!(self.code, type_code::ENUM | type_code::SET)
    }
}

/// Optional metadata, logged when `binlog_row_metadata` is `FULL`.
#[derive(Default)]
struct OptionalMetadata {
    signedness: Vec<u8>,
    charsets: Vec<u64>,
    enum_set_charsets: Vec<u64>,
    names: Vec<String>,
    enums: Vec<Vec<Vec<u8>>>,
    sets: Vec<Vec<Vec<u8>>>,
    key: Vec<usize>,
}

/// Reads a default collation followed by per-column overrides.
fn read_default_charsets(
    mut value: BinlogCursor<'_>,
    count: usize,
) -> Result<Vec<u64>, BinlogParseError> {
    let mut collations = vec![value.length()? as u64; count];
    while !value.rest.is_empty() {
        let (index, charset) = (value.length()?, value.length()? as u64);
        if let Some(slot) = collations.get_mut(index) {
            *slot = charset;
        }
    }
    Ok(collations)
}

fn read_packed_integers(mut value: BinlogCursor<'_>) -> Result<Vec<u64>, BinlogParseError> {
    let mut values = Vec::new();
    while !value.rest.is_empty() {
        values.push(value.length()? as u64);
    }
    Ok(values)
}

fn read_label_lists(mut value: BinlogCursor<'_>) -> Result<Vec<Vec<Vec<u8>>>, BinlogParseError> {
    let mut lists = Vec::new();
    while !value.rest.is_empty() {
        let mut labels = Vec::new();
        for _ in 0..value.length()? {
            let length = value.length()?;
            labels.push(value.take(length)?.to_vec());
        }
        lists.push(labels);
    }
    Ok(lists)
}

impl OptionalMetadata {
    /// Source: MySQL, `Table_map_event::Optional_metadata_field_type`. MariaDB uses the same
    /// format.
    fn read(
        mut reader: BinlogCursor<'_>,
        types: &[RawColumnType],
        has_geometries: bool,
    ) -> Result<Self, BinlogParseError> {
        let text_count = types.iter().filter(|raw| raw.is_text(has_geometries));
        let text_count = text_count.count();
        let enum_set_count = types.iter().filter(|raw| raw.is_enum_or_set()).count();
        let mut metadata = Self::default();
        while !reader.rest.is_empty() {
            let field = reader.u8()?;
            let length = reader.length()?;
            let mut value = BinlogCursor::new(reader.take(length)?, reader.context);
            match field {
                1 => metadata.signedness = value.rest.to_vec(),
                2 => metadata.charsets = read_default_charsets(value, text_count)?,
                3 => metadata.charsets = read_packed_integers(value)?,
                4 => {
                    while !value.rest.is_empty() {
                        let length = value.length()?;
                        let name = String::from_utf8_lossy(value.take(length)?);
                        metadata.names.push(name.into_owned());
                    }
                }
                5 => metadata.sets = read_label_lists(value)?,
                6 => metadata.enums = read_label_lists(value)?,
                8 => {
                    metadata.key = read_packed_integers(value)?
                        .iter()
                        .map(|index| *index as usize)
                        .collect();
                }
                // Pairs of key column index and prefix length.
                9 => {
                    let pairs = read_packed_integers(value)?;
                    metadata.key = pairs
                        .iter()
                        .step_by(2)
                        .map(|index| *index as usize)
                        .collect();
                }
                10 => metadata.enum_set_charsets = read_default_charsets(value, enum_set_count)?,
                11 => metadata.enum_set_charsets = read_packed_integers(value)?,
                _ => {}
            }
        }
        Ok(metadata)
    }
}

impl TableMap {
    /// Reads only the table ID, database and name, so that columns of uncaptured tables are never
    /// parsed.
    pub(crate) fn read_identity(body: &[u8]) -> Result<(u64, String, String), BinlogParseError> {
        let mut reader = BinlogCursor::new(body, "a table map event");
        Self::read_header(&mut reader)
    }

    fn read_header(
        reader: &mut BinlogCursor<'_>,
    ) -> Result<(u64, String, String), BinlogParseError> {
        let id = reader.uint_le(6)?;
        reader.u16()?;
        let mut name = || {
            let length = usize::from(reader.u8()?);
            let name = String::from_utf8_lossy(reader.take(length)?).into_owned();
            reader.u8()?;
            Ok(name)
        };
        Ok((id, name()?, name()?))
    }

    /// Reads the columns. `catalog_type` looks up a column's catalog type by name, for types that
    /// the binlog records as plain binary.
    pub(crate) fn read_columns(
        body: &[u8],
        charsets: &MysqlCharsets,
        catalog_type: &dyn Fn(&str) -> Option<MysqlCdcType>,
    ) -> Result<Vec<MappedColumn>, BinlogParseError> {
        let mut reader = BinlogCursor::new(body, "a table map event");
        let (_, database, name) = Self::read_header(&mut reader)?;
        let count = reader.length()?;
        let codes = reader.take(count)?;
        let length = reader.length()?;
        let mut type_metadata = BinlogCursor::new(reader.take(length)?, reader.context);
        let types = codes
            .iter()
            .map(|code| RawColumnType::read(*code, &mut type_metadata));
        let types = types.collect::<Result<Vec<_>, _>>()?;
        let nullable = reader.take(count.div_ceil(8))?;
        let metadata = OptionalMetadata::read(reader, &types, charsets.geometry_has_charset)?;
        if metadata.names.len() != count {
            return Err(BinlogParseError::MissingColumnNames(format!(
                "{database}.{name}"
            )));
        }
        let mut builder = BinlogColumnBuilder {
            charsets,
            text_collations: metadata.charsets.iter(),
            enum_set_collations: metadata.enum_set_charsets.iter(),
            enums: metadata.enums.iter(),
            sets: metadata.sets.iter(),
            signedness: &metadata.signedness,
            numeric_index: 0,
        };
        let mut columns = Vec::with_capacity(count);
        for (index, (raw, name)) in types.iter().zip(metadata.names).enumerate() {
            let charset_info = builder.next_charset(*raw, &name)?;
            let charset = charset_info.as_ref().map(|info| &*info.name);
            let charset = charset.filter(|name| *name != "binary");
            let charset = charset.unwrap_or_default().to_owned();
            let is_case_sensitive = charset_info
                .as_ref()
                .is_some_and(|info| info.is_case_sensitive);
            let (mut kind, mut encoding) = builder.next_column(*raw, &name, charset_info)?;
            if let (MysqlCdcType::Binary(16 | 4), Some(declared)) = (&kind, catalog_type(&name)) {
                encoding = match declared {
                    MysqlCdcType::Uuid => BinlogValueEncoding::Uuid,
                    MysqlCdcType::Inet6 => BinlogValueEncoding::Inet6,
                    MysqlCdcType::Inet4 => BinlogValueEncoding::Inet4,
                    _ => encoding,
                };
                if !matches!(encoding, BinlogValueEncoding::Bytes(..)) {
                    kind = declared;
                }
            }
            columns.push(MappedColumn {
                name,
                kind,
                encoding,
                charset,
                is_case_sensitive,
                is_captured: true,
                is_nullable: nullable[index / 8] >> (index % 8) & 1 == 1,
                key_position: metadata.key.iter().position(|key| *key == index),
            });
        }
        Ok(columns)
    }
}
