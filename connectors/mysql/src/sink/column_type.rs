//! Maps column types to and from MySQL.

use hermod_sdk::{Column, ColumnKind};

/// Source: MySQL manual, "InnoDB Limits".
const MAX_KEY_BYTES: u32 = 3072;

/// Maximum size of a row without its large objects, less a reserve for NULL flags and row IDs.
///
/// Source: MySQL manual, "Limits on Table Column Count and Row Size".
const MAX_ROW_BYTES: u32 = 65_000;
/// Maximum size of the part of a row that InnoDB stores in its page, less a reserve.
const MAX_INLINE_BYTES: u32 = 7900;
/// The size that a column counts for in the page if its values can be stored elsewhere.
const EXTERNAL_BYTES: u32 = 41;

/// Maps a MySQL type name to a column kind.
pub(crate) fn column_kind(native: &str) -> ColumnKind {
    let word = native.split(['(', ' ']).next().unwrap_or_default();
    match word {
        "tinyint" | "smallint" | "mediumint" | "int" | "bigint" if native.contains("unsigned") => {
            ColumnKind::Unsigned
        }
        "tinyint" | "smallint" | "mediumint" | "int" | "bigint" => ColumnKind::Integer,
        "bit" | "year" => ColumnKind::Unsigned,
        "decimal" => ColumnKind::Decimal,
        "float" | "double" => ColumnKind::Float,
        "char" | "varchar" | "tinytext" | "text" | "mediumtext" | "longtext" | "enum" | "set" => {
            ColumnKind::Text
        }
        "date" => ColumnKind::Date,
        "time" => ColumnKind::Time,
        "datetime" => ColumnKind::DateTime,
        "timestamp" => ColumnKind::Instant,
        "json" => ColumnKind::Json,
        "uuid" => ColumnKind::Uuid,
        "inet4" | "inet6" => ColumnKind::Other,
        _ => ColumnKind::Bytes,
    }
}

/// Returns a type's size and scale as [`Column`] defines them. `length` is the catalog's maximum
/// length of a string.
pub(crate) fn size_and_scale(
    kind: ColumnKind,
    native: &str,
    length: Option<u64>,
) -> (Option<u32>, Option<i32>) {
    let arguments = native.split(['(', ')']).nth(1).unwrap_or_default();
    let (size, scale) = arguments.split_once(',').unwrap_or((arguments, ""));
    let (size, scale): (Option<u32>, Option<i32>) = (size.parse().ok(), scale.parse().ok());
    match native.split(['(', ' ']).next().unwrap_or_default() {
        "tinyint" => (Some(8), None),
        "smallint" | "year" => (Some(16), None),
        "mediumint" => (Some(24), None),
        "int" => (Some(32), None),
        "bigint" => (Some(64), None),
        "float" => (Some(32), scale),
        "double" => (Some(64), scale),
        "bit" | "decimal" => (size, scale),
        "time" | "datetime" | "timestamp" => (size.or(Some(0)), None),
        "longtext" | "longblob" => (None, None),
        _ if kind == ColumnKind::Json => (None, None),
        _ => (length.and_then(|length| u32::try_from(length).ok()), None),
    }
}

/// A column's type, in a form whose size can be fitted to the table's limits.
#[derive(Clone, Debug, PartialEq, Eq)]
enum MysqlStorage {
    /// A type with a small, fixed size.
    Fixed(String),
    /// Text or bytes, with the size of a unit in bytes and the maximum number of units.
    Variable { unit: u32, length: Option<u32> },
}

impl MysqlStorage {
    fn of(column: &Column) -> Self {
        let is_scalar = |kind| !column.list && column.kind == kind;
        match fixed_type(column) {
            Some(name) if !(column.key && name == "json") => Self::Fixed(name),
            _ if is_scalar(ColumnKind::Bytes) => Self::Variable {
                unit: 1,
                length: column.size,
            },
            _ => Self::Variable {
                unit: 4,
                length: column.size.filter(|_| is_scalar(ColumnKind::Text)),
            },
        }
    }

    /// Returns the maximum size in bytes, or `None` for a large object.
    fn bytes(&self) -> Option<u32> {
        match self {
            Self::Fixed(name) if name == "json" => None,
            Self::Fixed(name) if name == "char(36)" => Some(144),
            Self::Fixed(name) if name.starts_with("decimal") => Some(30),
            Self::Fixed(_) => Some(8),
            Self::Variable { unit, length } => length
                .map(|length| length.saturating_mul(*unit))
                .filter(|bytes| (1..=MAX_KEY_BYTES).contains(bytes)),
        }
    }

    fn inline_bytes(&self) -> u32 {
        self.bytes()
            .filter(|bytes| *bytes <= 255)
            .map_or(EXTERNAL_BYTES, |bytes| bytes + 1)
    }

    fn row_bytes(&self) -> u32 {
        self.bytes().map_or(12, |bytes| bytes + 2)
    }
}

/// Returns the MySQL types for new columns, such that they fit into a table with the `kept` ones.
pub(crate) fn mysql_types(
    kept: &[&Column],
    columns: &[Column],
    binary_collation: &str,
) -> Vec<String> {
    let kept: Vec<_> = kept
        .iter()
        .map(|column| (column.key, MysqlStorage::of(column)))
        .collect();
    let mut new: Vec<_> = columns
        .iter()
        .map(|column| (column.key, MysqlStorage::of(column)))
        .collect();
    fit_key(&kept, &mut new);
    fit_row(&kept, &mut new, MAX_ROW_BYTES, MysqlStorage::row_bytes);
    fit_row(
        &kept,
        &mut new,
        MAX_INLINE_BYTES,
        MysqlStorage::inline_bytes,
    );
    let name = |(is_key, storage): (bool, MysqlStorage)| match (storage.bytes(), storage) {
        (_, MysqlStorage::Fixed(name)) => name,
        (None, MysqlStorage::Variable { unit: 1, .. }) => "longblob".to_owned(),
        (Some(bytes), MysqlStorage::Variable { unit: 1, .. }) => format!("varbinary({bytes})"),
        (None, _) => "longtext".to_owned(),
        // The source may be case-sensitive, so the key must be too.
        (Some(bytes), _) if is_key => {
            format!(
                "varchar({}) CHARACTER SET utf8mb4 COLLATE {binary_collation}",
                bytes / 4
            )
        }
        (Some(bytes), _) => format!("varchar({})", bytes / 4),
    };
    new.into_iter().map(name).collect()
}

/// Shares the maximum size of a key among its new columns. Longer values are rejected.
fn fit_key(kept: &[(bool, MysqlStorage)], new: &mut [(bool, MysqlStorage)]) {
    let kept = kept.iter().filter(|(is_key, _)| *is_key);
    let used: u32 = kept.filter_map(|(_, storage)| storage.bytes()).sum();
    let mut available = MAX_KEY_BYTES.saturating_sub(used);
    let key = new.iter_mut().filter(|(is_key, _)| *is_key);
    let mut key: Vec<&mut MysqlStorage> = key.map(|(_, storage)| storage).collect();
    key.sort_by_key(|storage| {
        (
            matches!(storage, MysqlStorage::Variable { .. }),
            storage.bytes().unwrap_or(u32::MAX),
        )
    });
    let count = key.len();
    for (position, storage) in key.into_iter().enumerate() {
        let share = available / (count - position) as u32;
        let is_too_long = storage.bytes().is_none_or(|bytes| bytes > share);
        if let MysqlStorage::Variable { unit, length } = &mut *storage
            && is_too_long
        {
            *length = Some((share / *unit).max(1));
        }
        available = available.saturating_sub(storage.bytes().unwrap_or_default());
    }
}

/// Turns the largest new columns into large objects until the row is within a limit.
fn fit_row(
    kept: &[(bool, MysqlStorage)],
    new: &mut [(bool, MysqlStorage)],
    limit: u32,
    size: fn(&MysqlStorage) -> u32,
) {
    let mut total: u32 = kept
        .iter()
        .chain(new.iter())
        .map(|(_, storage)| size(storage))
        .sum();
    let others = new.iter_mut().filter(|(is_key, _)| !*is_key);
    let mut others: Vec<&mut MysqlStorage> = others.map(|(_, storage)| storage).collect();
    others.sort_by_key(|storage| std::cmp::Reverse(size(storage)));
    for storage in others {
        let before = size(storage);
        if total <= limit || before <= EXTERNAL_BYTES {
            break;
        }
        if let MysqlStorage::Variable { length, .. } = &mut *storage {
            *length = None;
        }
        total = total - before + size(storage);
    }
}

/// Returns the MySQL type for a source column, unless it is stored as text or bytes.
fn fixed_type(column: &Column) -> Option<String> {
    if column.list {
        return Some("json".to_owned());
    }
    let size = column.size;
    let fraction = match size {
        Some(digits @ 1..=6) => format!("({digits})"),
        Some(0) => String::new(),
        _ => "(6)".to_owned(),
    };
    Some(match column.kind {
        ColumnKind::Boolean => "tinyint(1)".to_owned(),
        ColumnKind::Integer | ColumnKind::Unsigned => {
            let name = match size.unwrap_or(64) {
                0..=8 => "tinyint",
                9..=16 => "smallint",
                17..=24 => "mediumint",
                25..=32 => "int",
                33..=64 => "bigint",
                _ => return Some("decimal(65,0)".to_owned()),
            };
            let is_unsigned = column.kind == ColumnKind::Unsigned;
            format!("{name}{}", if is_unsigned { " unsigned" } else { "" })
        }
        ColumnKind::Decimal => match (size, column.scale) {
            (Some(size @ 1..), Some(scale)) => {
                let digits = (i64::from(size) - i64::from(scale)).max(0) + i64::from(scale.max(0));
                // A larger decimal is stored as text.
                if digits > 65 || scale > 30 {
                    return None;
                }
                format!("decimal({digits},{})", scale.max(0))
            }
            _ => "decimal(65,30)".to_owned(),
        },
        ColumnKind::Float if size.is_some_and(|size| size <= 32) => "float".to_owned(),
        ColumnKind::Float => "double".to_owned(),
        ColumnKind::Date => "date".to_owned(),
        ColumnKind::Time => format!("time{fraction}"),
        // Other instants are stored as UTC `datetime`, because the range of `timestamp` ends
        // in 2038. So are keys: with some settings, a `timestamp NOT NULL` updates itself.
        ColumnKind::Instant
            if column.native.starts_with("timestamp") && is_mysql_type(column) && !column.key =>
        {
            format!("timestamp{fraction} NULL")
        }
        ColumnKind::DateTime | ColumnKind::Instant => format!("datetime{fraction}"),
        ColumnKind::Json => "json".to_owned(),
        ColumnKind::Uuid => "char(36)".to_owned(),
        _ => return None,
    })
}

/// Returns whether the source type name is MySQL's, as opposed to `timestamp with time zone`.
fn is_mysql_type(column: &Column) -> bool {
    !column.native.contains("zone")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn column(kind: ColumnKind, size: Option<u32>, is_key: bool, native: &str) -> Column {
        let mut column = Column::new("c", kind);
        (column.size, column.key, column.native) = (size, is_key, native.into());
        column
    }

    #[test]
    fn key_columns_share_the_size_limit() {
        let key = [
            column(ColumnKind::Text, None, true, "text"),
            column(ColumnKind::Integer, None, true, ""),
            column(ColumnKind::Bytes, None, true, "bytea"),
        ];
        let text = "varchar(383) CHARACTER SET utf8mb4 COLLATE b";
        assert_eq!(
            mysql_types(&[], &key, "b"),
            [text, "bigint", "varbinary(1532)"]
        );
    }

    #[test]
    fn wide_rows_and_huge_decimals_use_text() {
        for (length, count, expected) in [(768, 30, 21), (63, 40, 29)] {
            let columns = vec![column(ColumnKind::Text, Some(length), false, ""); count];
            let types = mysql_types(&[], &columns, "b");
            let varchars = types.iter().filter(|name| name.starts_with("varchar"));
            assert_eq!(varchars.count(), expected, "{length}");
        }
        let mut decimal = column(ColumnKind::Decimal, Some(100), false, "");
        decimal.scale = Some(50);
        assert_eq!(mysql_types(&[], &[decimal], "b"), ["longtext"]);
    }

    #[test]
    fn maps_columns_to_sufficient_types() {
        for (kind, size, native, expected) in [
            (
                ColumnKind::Unsigned,
                Some(64),
                "bigint unsigned",
                "bigint unsigned",
            ),
            (ColumnKind::Integer, None, "", "bigint"),
            (ColumnKind::Instant, Some(0), "timestamp", "timestamp NULL"),
            (
                ColumnKind::Instant,
                Some(6),
                "timestamp with time zone",
                "datetime(6)",
            ),
            (ColumnKind::DateTime, Some(3), "datetime(3)", "datetime(3)"),
            (ColumnKind::Text, Some(50), "varchar(50)", "varchar(50)"),
            (ColumnKind::Text, Some(60_000), "varchar(60000)", "longtext"),
            (ColumnKind::Decimal, None, "numeric", "decimal(65,30)"),
        ] {
            assert_eq!(
                mysql_types(&[], &[column(kind, size, false, native)], "b"),
                [expected]
            );
        }
    }
}
