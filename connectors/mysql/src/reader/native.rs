//! Derives the types of computed columns from result set metadata.

use mysql_common::{
    constants::{ColumnFlags, ColumnType},
    packets::Column,
};

/// ID of the `binary` character set.
const BINARY_CHARSET: u16 = 63;
/// Maximum number of bytes per character in the session's character set.
const MAX_CHAR_BYTES: u32 = 4;

/// Returns a column's type in the form used by the catalog.
pub(crate) fn type_name(column: &Column) -> String {
    let is_unsigned = column.flags().contains(ColumnFlags::UNSIGNED_FLAG);
    let is_binary = column.character_set() == BINARY_CHARSET;
    let integer = |name: &str| format!("{name}{}", if is_unsigned { " unsigned" } else { "" });
    // A value above six means that the number of digits is not fixed.
    let digits = column.decimals().min(6);
    let length = column.column_length();
    match column.column_type() {
        ColumnType::MYSQL_TYPE_TINY => integer("tinyint"),
        ColumnType::MYSQL_TYPE_SHORT => integer("smallint"),
        ColumnType::MYSQL_TYPE_INT24 => integer("mediumint"),
        ColumnType::MYSQL_TYPE_LONG => integer("int"),
        ColumnType::MYSQL_TYPE_LONGLONG => integer("bigint"),
        ColumnType::MYSQL_TYPE_FLOAT => "float".to_owned(),
        ColumnType::MYSQL_TYPE_DOUBLE => "double".to_owned(),
        ColumnType::MYSQL_TYPE_DECIMAL | ColumnType::MYSQL_TYPE_NEWDECIMAL => {
            // The length includes the decimal point and the sign.
            let scale = u32::from(column.decimals().min(38));
            let overhead = u32::from(scale > 0) + u32::from(!is_unsigned);
            format!(
                "decimal({},{scale})",
                length.saturating_sub(overhead).clamp(1, 65)
            )
        }
        ColumnType::MYSQL_TYPE_YEAR => "year".to_owned(),
        ColumnType::MYSQL_TYPE_DATE | ColumnType::MYSQL_TYPE_NEWDATE => "date".to_owned(),
        ColumnType::MYSQL_TYPE_TIME | ColumnType::MYSQL_TYPE_TIME2 => format!("time({digits})"),
        ColumnType::MYSQL_TYPE_DATETIME | ColumnType::MYSQL_TYPE_DATETIME2 => {
            format!("datetime({digits})")
        }
        ColumnType::MYSQL_TYPE_TIMESTAMP | ColumnType::MYSQL_TYPE_TIMESTAMP2 => {
            format!("timestamp({digits})")
        }
        ColumnType::MYSQL_TYPE_BIT => format!("bit({length})"),
        ColumnType::MYSQL_TYPE_JSON => "json".to_owned(),
        ColumnType::MYSQL_TYPE_GEOMETRY => "geometry".to_owned(),
        ColumnType::MYSQL_TYPE_VARCHAR
        | ColumnType::MYSQL_TYPE_VAR_STRING
        | ColumnType::MYSQL_TYPE_STRING
            if u16::try_from(length).is_ok() =>
        {
            if is_binary {
                format!("varbinary({length})")
            } else {
                format!("varchar({})", length.div_ceil(MAX_CHAR_BYTES))
            }
        }
        _ if is_binary => "longblob".to_owned(),
        _ => "longtext".to_owned(),
    }
}
