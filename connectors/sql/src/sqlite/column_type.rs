//! Maps column types to and from SQLite.

use hermod_connectors_kit::value::{Domain, NonFinite};
use hermod_sdk::{Column, ColumnKind};

/// The SQL condition for a column `c` of table `?1` whose case is ignored by the primary key or, if
/// it is not part of that, by a unique index.
pub(crate) const IGNORES_CASE: &str = "EXISTS (SELECT 1 FROM pragma_index_list(?1) i, pragma_index_xinfo(i.name) x \
    WHERE i.\"unique\" AND NOT i.partial AND (i.origin = 'pk' OR c.pk = 0) \
    AND x.key AND x.name = c.name AND upper(x.coll) = 'NOCASE')";

/// Returns the column kind for a declared type.
///
/// Source: SQLite, "Datatypes In SQLite", section 3.1, whose rules are applied in the same order.
pub(crate) fn from_declared(declared: &str) -> ColumnKind {
    let declared = declared.to_ascii_uppercase();
    let contains_any = |parts: &[&str]| parts.iter().any(|part| declared.contains(part));
    if contains_any(&["INT"]) {
        ColumnKind::Integer
    } else if contains_any(&["CHAR", "CLOB", "TEXT"]) {
        ColumnKind::Text
    } else if contains_any(&["BLOB"]) {
        ColumnKind::Bytes
    } else if declared.is_empty() || declared == "ANY" {
        ColumnKind::Other
    } else if contains_any(&["REAL", "FLOA", "DOUB"]) {
        ColumnKind::Float
    } else {
        ColumnKind::Decimal
    }
}

/// Returns the values that a column stores unchanged.
pub(crate) fn domain(column: &Column, is_strict: bool) -> Domain {
    match column.kind {
        ColumnKind::Text => Domain::of(column),
        ColumnKind::Integer | ColumnKind::Bytes if is_strict => Domain::of(column),
        ColumnKind::Float if is_strict => Domain::Float {
            bits: 64,
            scale: None,
            non_finite: NonFinite::Infinities,
        },
        // `ANY` is special only in a `STRICT` table.
        ColumnKind::Other if !is_strict && !column.native.is_empty() => {
            Domain::Affinity(ColumnKind::Decimal)
        }
        kind => Domain::Affinity(kind),
    }
}

/// Returns the SQLite type that stores all values of a source column without loss.
pub(crate) fn sqlite_type(column: &Column) -> &'static str {
    if column.list {
        return "TEXT";
    }
    match column.kind {
        ColumnKind::Boolean => "INTEGER",
        ColumnKind::Integer if column.size.is_none_or(|bits| bits <= 64) => "INTEGER",
        // Unsigned 64-bit values do not fit any SQLite numeric type.
        ColumnKind::Unsigned if column.size.is_some_and(|bits| bits < 64) => "INTEGER",
        ColumnKind::Float => "REAL",
        ColumnKind::Bytes => "BLOB",
        _ => "TEXT",
    }
}
