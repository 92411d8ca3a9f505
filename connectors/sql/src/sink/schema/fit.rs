//! Relates a target column to the source of its values, and says how to widen it for one (I12).

use hermod_connectors_kit::value::{Conversion, Domain, Misfit, SourceType, SourceValue};
use hermod_sdk::{Column, ColumnKind, exact_double};

use super::widening::{covers, has_date, is_number, second_digits, widened};
use crate::sink::model::{
    config::SqlDialect,
    table::SqlTableColumn,
    value::{RawCell, RowCell, SqlRowCell},
};

/// Source: MySQL manual, "DECIMAL Data Type Characteristics".
const MYSQL_DECIMAL_DIGITS_MAX: u32 = 65;

/// What is known about the values for one target column.
#[derive(Clone, Debug)]
pub(crate) struct ColumnCheck {
    pub(crate) source_type: SourceType,
    /// The source column, if the row schema has one.
    source: Option<Column>,
    /// Whether the column's type follows the values, and may thus become text.
    pub(crate) mixes_types: bool,
    /// Whether the sink has created the column for times that may be finer than the database's.
    pub(crate) rounds_times: bool,
    dialect: SqlDialect,
}

impl ColumnCheck {
    pub(crate) fn new(source: Option<&Column>, mixes_types: bool, dialect: SqlDialect) -> Self {
        Self {
            source_type: source.map_or_default(SourceType::of),
            source: source.cloned(),
            rounds_times: false,
            mixes_types,
            dialect,
        }
    }

    /// Returns whether the source declares a type for the column's values.
    pub(crate) fn is_typed(&self) -> bool {
        self.source
            .as_ref()
            .is_some_and(|source| !source.dynamic || !source.native.is_empty())
    }

    /// Returns whether the server may store the current time for a NULL, instead of rejecting it.
    pub(crate) fn replaces_null(&self, target: &Column) -> bool {
        self.dialect == SqlDialect::Mysql && target.kind == ColumnKind::Instant
    }

    /// Admits a cell, unless the column would first have to change.
    pub(crate) fn admit<'a>(
        &self,
        cell: RawCell<'a>,
        column: &SqlTableColumn,
    ) -> Result<SqlRowCell<'a>, Misfit> {
        match cell {
            RowCell::Null if self.lacks_null(&column.spec) => Err(Misfit::Null),
            RowCell::Value(SourceValue::Json(text))
                if self.mixes_types && !self.is_related(text, &column.spec) =>
            {
                // A sender that quotes a number has not changed its type.
                let may_be_quoted = self.source.is_some()
                    && !self.is_typed()
                    && text.starts_with('"')
                    && is_number(column.spec.kind);
                let digits = text.trim_matches('"');
                if may_be_quoted
                    && column.spec.kind == ColumnKind::Float
                    && digits
                        .parse::<i32>()
                        .is_ok_and(|number| number.to_string() == digits)
                {
                    return cell.admit(column, self.source_type);
                }

                cell.admit(
                    column,
                    self.source_type.with_conversion(Conversion::Reversible),
                )
                .ok()
                .filter(|_| may_be_quoted)
                .ok_or(Misfit::Kind)
            }
            // The keys `1.1` and `1.10` must not become one.
            _ if column.spec.key
                && matches!(column.domain, Domain::Decimal { .. })
                && self.has_text_key() =>
            {
                cell.admit(
                    column,
                    self.source_type.with_conversion(Conversion::Reversible),
                )
            }
            _ => cell.admit(column, self.source_type),
        }
    }

    fn has_text_key(&self) -> bool {
        self.source
            .as_ref()
            .is_some_and(|source| source.key && source.kind == ColumnKind::Text)
    }

    fn lacks_null(&self, target: &Column) -> bool {
        let is_nullable = |source: &Column| source.nullable && !source.dynamic;
        !target.nullable && !target.key && self.source.as_ref().is_some_and(is_nullable)
    }

    /// Returns a type that holds both the column's values and one that does not fit, if any.
    pub(crate) fn wider_type(&self, json: &str, target: &Column, misfit: Misfit) -> Option<Column> {
        let is_too_narrow = match misfit {
            Misfit::Range | Misfit::Precision | Misfit::TooLong | Misfit::Label => true,
            Misfit::Kind => self.mixes_types,
            Misfit::NonFinite => self.dialect == SqlDialect::Postgres,
            Misfit::Duration => {
                let mut interval = Column::new(target.name.clone(), ColumnKind::Interval);
                interval.key = target.key;
                return self.source.is_some().then_some(interval);
            }
            _ => false,
        };
        let is_inferred_integer = self.mixes_types
            && !self.is_typed()
            && target.kind == ColumnKind::Integer
            && !target.key;
        if is_inferred_integer && infer_column_kind(json, self.dialect) == ColumnKind::Float {
            let mut float = Column::new(target.name.clone(), ColumnKind::Float);
            float.nullable = target.nullable;
            return Some(float);
        }

        let inferred = Column::new("", infer_kind(json));
        let source = self.source.as_ref().unwrap_or(&inferred);
        let wide = widened(target, source, self.mixes_types).filter(|_| is_too_narrow)?;

        let is_widest_decimal = self.dialect == SqlDialect::Mysql
            && wide.kind == ColumnKind::Decimal
            && target.size == Some(MYSQL_DECIMAL_DIGITS_MAX);
        if is_widest_decimal && self.mixes_types {
            return widened(target, &Column::new("", ColumnKind::Text), true);
        }
        // PostgreSQL and MySQL store at most microseconds.
        let is_at_limit =
            is_time(target.kind) && wide.kind == target.kind && second_digits(target) >= 6;
        (!is_at_limit && (wide.kind != target.kind || !covers(target, &wide))).then_some(wide)
    }

    /// Returns whether a value belongs to the family of types that the column stores.
    fn is_related(&self, text: &str, target: &Column) -> bool {
        let source = self.source.as_ref();
        let kind = source.map_or_else(|| infer_kind(text), |source| source.kind);
        match target.kind {
            ColumnKind::Text | ColumnKind::Json | ColumnKind::Other => true,
            _ if target.list || source.is_some_and(|source| covers(target, source)) => true,
            _ if source.is_some_and(|source| source.list) => false,
            // These databases store booleans as integers.
            ColumnKind::Integer if kind == ColumnKind::Boolean => {
                self.dialect == SqlDialect::Sqlite || target.size == Some(8)
            }
            own if is_number(own) => is_number(kind),
            own if has_date(own) => has_date(kind),
            own => own == kind,
        }
    }
}

/// Infers a column type from a JSON value.
pub(crate) fn infer_kind(text: &str) -> ColumnKind {
    match text.as_bytes().first() {
        Some(b'"') => ColumnKind::Text,
        Some(b't' | b'f') => ColumnKind::Boolean,
        Some(b'{' | b'[') => ColumnKind::Json,
        _ if text.parse::<i64>().is_ok() => ColumnKind::Integer,
        _ => ColumnKind::Decimal,
    }
}

/// Like [`infer_kind`], for a new column. SQLite has no decimals, and text does not compute.
pub(crate) fn infer_column_kind(text: &str, dialect: SqlDialect) -> ColumnKind {
    match infer_kind(text) {
        ColumnKind::Decimal
            if dialect == SqlDialect::Sqlite
                && text.contains(['.', 'e', 'E'])
                && exact_double(text).is_some() =>
        {
            ColumnKind::Float
        }
        kind => kind,
    }
}

pub(crate) fn is_time(kind: ColumnKind) -> bool {
    has_date(kind) || matches!(kind, ColumnKind::Time | ColumnKind::TimeOffset)
}
