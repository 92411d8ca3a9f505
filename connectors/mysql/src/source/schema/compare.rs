//! Compares the schema that sinks have with a new one.

use std::sync::Arc;

use hermod_sdk::{ColumnChange, RowSchema};
use serde_json::Value;

use super::alteration::{TableAlteration, is_same_column};
use crate::source::codec::{
    column_type::MysqlCdcType,
    table_map::{MappedColumn, row_schema},
};

/// The captured columns of a table at one point in the binlog.
#[derive(Clone, Debug)]
pub(crate) struct TableSchema {
    pub(crate) columns: Vec<MappedColumn>,
    /// Whether it is from a table map event. The catalog may spell the same type differently: it
    /// replaces some characters in ENUM labels, for example.
    pub(crate) is_from_binlog: bool,
}

impl TableSchema {
    pub(crate) fn row_schema(&self) -> Arc<RowSchema> {
        row_schema(&self.columns)
    }

    fn find(&self, name: &str) -> Option<&MappedColumn> {
        let mut columns = self.columns.iter();
        columns.find(|column| is_same_column(&column.name, name))
    }

    fn key(&self) -> Vec<&str> {
        let key = self.columns.iter().filter(|column| column.is_key());
        key.map(|column| column.name.as_str()).collect()
    }
}

/// How sinks get from their rows to the table's.
#[derive(Debug, Default)]
pub(crate) struct SchemaDifference {
    pub(crate) changes: Vec<ColumnChange>,
    /// What has changed, as phrases for the user.
    pub(crate) details: Vec<String>,
    /// Why `changes` and widening are not enough.
    pub(crate) needs_snapshot: Option<String>,
    /// The columns whose type or collation may have changed.
    redefined: Vec<String>,
}

impl SchemaDifference {
    /// `previous` is `None` if the table was altered before its schema became known.
    pub(crate) fn between(
        previous: Option<&TableSchema>,
        alteration: &TableAlteration,
        current: &TableSchema,
        generated: &[(String, String)],
    ) -> Self {
        let mut difference = Self::default();
        if let Some(reason) = &alteration.rewritten {
            difference.require_snapshot(reason.clone());
        }
        match previous {
            Some(previous) => difference.compare(previous, alteration, current),
            None => difference.infer(alteration, current),
        }
        if generated
            .iter()
            .any(|(name, _)| current.find(name).is_some())
        {
            difference.find_recomputed(alteration, generated);
        }
        difference
    }

    /// I12: the server recomputes a generated column, without row events, when one of its inputs is
    /// redefined. Even a wider type can change the result: `1.50` becomes `1.5000` in a string.
    fn find_recomputed(&mut self, alteration: &TableAlteration, generated: &[(String, String)]) {
        self.redefined.extend_from_slice(&alteration.modified);
        let recomputed = generated.iter().find(|(_, expression)| {
            // The catalog quotes all names, but may distort those that are not ASCII.
            let is_input = |name: &str| expression.split('`').any(|it| is_same_column(it, name));
            self.redefined
                .iter()
                .any(|name| !name.is_ascii() || is_input(name))
        });
        if let Some((name, _)) = recomputed {
            self.require_snapshot(format!("generated column `{name}` was recomputed"));
        }
    }

    /// Returns whether a sink that ignores the change keeps rows that differ from the table's.
    pub(crate) fn changes_values(&self) -> bool {
        let changes_value = |change: &ColumnChange| match change {
            ColumnChange::Added { value, .. } => !value.is_null(),
            ColumnChange::Dropped { .. } => false,
            _ => true,
        };
        self.needs_snapshot.is_some() || self.changes.iter().any(changes_value)
    }

    fn require_snapshot(&mut self, reason: String) {
        self.needs_snapshot.get_or_insert_with(|| reason.clone());
        self.details.push(reason);
    }

    fn compare(
        &mut self,
        previous: &TableSchema,
        alteration: &TableAlteration,
        current: &TableSchema,
    ) {
        let compares_types =
            alteration.redefines || previous.is_from_binlog == current.is_from_binlog;
        // The previous names of the remaining columns, and of those in the current key.
        let (mut remaining, mut key) = (Vec::<&str>::new(), Vec::<&str>::new());
        for column in &current.columns {
            let mut renames = alteration.renamed.iter();
            let rename = renames.find(|(_, to)| is_same_column(to, &column.name));
            let old = rename.and_then(|(from, _)| previous.find(from));
            let old = old.or_else(|| previous.columns.iter().find(|old| old.name == column.name));
            key.extend(
                column
                    .is_key()
                    .then(|| old.map_or("", |old| old.name.as_str())),
            );
            let Some(old) = old else {
                self.add(alteration, column);
                continue;
            };
            remaining.push(old.name.as_str());
            if old.name != column.name {
                self.rename(&old.name, &column.name);
            }
            if compares_types {
                self.retype(old, column, alteration.is_lenient);
            }
        }
        for old in &previous.columns {
            if !remaining.contains(&old.name.as_str()) {
                self.remove(&old.name);
            }
        }
        if key != previous.key() {
            self.require_snapshot(match current.key().join("`, `") {
                names if names.is_empty() => "the key was removed".to_owned(),
                names => format!("the key changed to `{names}`"),
            });
        }
    }

    /// Relies on the statements alone, which is only enough for added columns.
    fn infer(&mut self, alteration: &TableAlteration, current: &TableSchema) {
        if alteration.needs_previous_schema() {
            for (from, to) in &alteration.renamed {
                if let Some(column) = current.find(to).filter(|column| column.name != *from) {
                    self.changes.push(ColumnChange::Renamed {
                        from: from.as_str().into(),
                        to: column.name.as_str().into(),
                    });
                }
            }
            let summary = alteration.summary();
            self.require_snapshot(format!("{summary}, and the previous schema is unknown"));
            return;
        }
        for (name, _) in &alteration.added {
            match current.find(name) {
                Some(column) => self.add(alteration, column),
                // The column is not captured.
                None if name.is_ascii() => {}
                // The statement's character set may have distorted the name.
                None => self.require_snapshot(format!("column `{name}` was added")),
            }
        }
    }

    fn add(&mut self, alteration: &TableAlteration, column: &MappedColumn) {
        let name = column.name.as_str();
        let Some(value) = added_value(alteration, column) else {
            let reason =
                format!("column `{name}` was added with values that are not in the binlog");
            self.require_snapshot(reason);
            return;
        };
        self.details.push(format!("column `{name}` was added"));
        let column = name.into();
        self.changes.push(ColumnChange::Added { column, value });
    }

    fn rename(&mut self, from: &str, to: &str) {
        self.details
            .push(format!("column `{from}` was renamed to `{to}`"));
        let (from, to) = (from.into(), to.into());
        self.changes.push(ColumnChange::Renamed { from, to });
    }

    fn remove(&mut self, name: &str) {
        self.details.push(format!("column `{name}` was dropped"));
        let column = name.into();
        self.changes.push(ColumnChange::Dropped { column });
    }

    fn retype(&mut self, old: &MappedColumn, new: &MappedColumn, is_lenient: bool) {
        let name = &new.name;
        if (&old.kind, &old.charset, old.is_case_sensitive)
            != (&new.kind, &new.charset, new.is_case_sensitive)
        {
            self.redefined.push(name.clone());
        }
        if old.kind != new.kind {
            let (from, to) = (old.kind.native_name(), new.kind.native_name());
            let detail = format!("column `{name}` changed from `{from}` to `{to}`");
            if is_widening(&old.kind, &new.kind) {
                self.details.push(detail);
            } else {
                self.require_snapshot(detail);
            }
        }
        // The capacity of TEXT is in bytes, so even a conversion to utf8mb4 can truncate it.
        let may_truncate = is_lenient && matches!(new.kind, MysqlCdcType::Text(_));
        if old.charset != new.charset && (new.charset != "utf8mb4" || may_truncate) {
            self.require_snapshot(format!("the character set of column `{name}` changed"));
        }
        if old.is_nullable && !new.is_nullable {
            let detail = format!("column `{name}` became `NOT NULL`");
            // The server replaces NULL in a TIMESTAMP column even in strict mode.
            if is_lenient || matches!(new.kind, MysqlCdcType::Timestamp(_)) {
                self.require_snapshot(detail);
            } else {
                self.details.push(detail);
            }
        } else if new.is_nullable && !old.is_nullable {
            let detail = format!("column `{name}` became nullable");
            self.details.push(detail);
        }
    }
}

/// Returns the value that the statement gave an added column, if it suits the resulting type. A
/// `VARCHAR` is binary in a table whose character set is, for example.
fn added_value(alteration: &TableAlteration, column: &MappedColumn) -> Option<Value> {
    use MysqlCdcType::{Char, Decimal, Double, Enum, Float, Integer, Text, Varchar};
    let mut added = alteration.added.iter();
    let (_, json) = added.find(|(name, _)| is_same_column(name, &column.name))?;
    let value: Value = serde_json::from_str(json.as_deref()?).ok()?;
    let is_suitable = match value {
        Value::Null => column.is_nullable,
        Value::Number(_) => matches!(
            column.kind,
            Integer { .. } | Decimal { .. } | Float | Double
        ),
        Value::String(_) => matches!(column.kind, Char(_) | Varchar(_) | Text(_) | Enum(_)),
        _ => false,
    };
    is_suitable.then_some(value)
}

/// Returns whether every value of the old type is unchanged in the new one.
fn is_widening(old: &MysqlCdcType, new: &MysqlCdcType) -> bool {
    use MysqlCdcType::{
        Bit, Blob, Char, DateTime, Decimal, Enum, Integer, Set, Text, Time, Timestamp, Varbinary,
        Varchar,
    };
    let fits_lob = |bytes: u64, prefix: u8| bytes < 1 << (8 * u32::from(prefix.min(4)));
    match (old, new) {
        (
            Integer { width, is_unsigned },
            Integer {
                width: new_width,
                is_unsigned: is_new_unsigned,
            },
        ) => new_width > width && (*is_unsigned || !*is_new_unsigned),
        (
            Decimal { precision, scale },
            Decimal {
                precision: new_precision,
                scale: new_scale,
            },
        ) => {
            new_scale >= scale
                && new_precision.saturating_sub(*new_scale) >= precision.saturating_sub(*scale)
        }
        (Time(old), Time(new))
        | (DateTime(old), DateTime(new))
        | (Timestamp(old), Timestamp(new))
        | (Bit(old), Bit(new))
        | (Text(old), Text(new))
        | (Blob(old), Blob(new)) => new >= old,
        // CHAR removes trailing spaces and BINARY pads with zeros, so nothing else widens to them.
        (Char(old), Char(new))
        | (Char(old) | Varchar(old), Varchar(new))
        | (Varbinary(old), Varbinary(new)) => new >= old,
        (Char(chars) | Varchar(chars), Text(prefix)) => fits_lob(4 * u64::from(*chars), *prefix),
        (Varbinary(bytes), Blob(prefix)) => fits_lob(u64::from(*bytes), *prefix),
        (Enum(old), Enum(new)) => old.iter().all(|label| new.contains(label)),
        // A value lists its members in the order of the definition.
        (Set(old), Set(new)) => new.starts_with(old),
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn i12_only_lossless_conversions_are_widenings() {
        for (old, new, expected) in [
            ("int", "bigint", true),
            ("int unsigned", "bigint", true),
            ("int", "bigint unsigned", false),
            ("int unsigned", "int", false),
            ("decimal(5,2)", "decimal(7,3)", true),
            ("decimal(5,2)", "decimal(9,1)", false),
            ("decimal(5,2)", "decimal(5,3)", false),
            ("float", "double", false),
            ("datetime", "datetime(3)", true),
            ("datetime", "timestamp", false),
            ("char(5)", "varchar(5)", true),
            ("varchar(5)", "char(9)", false),
            ("varchar(255)", "text", true),
            ("varchar(255)", "tinytext", false),
            ("binary(2)", "binary(4)", false),
            ("enum('a','b')", "enum('c','b','a')", true),
            ("enum('a','b')", "enum('a','B')", false),
            ("set('a','b')", "set('b','a')", false),
        ] {
            let parse = |text| MysqlCdcType::parse(text).unwrap();
            assert_eq!(
                is_widening(&parse(old), &parse(new)),
                expected,
                "{old} to {new}"
            );
        }
    }
}
