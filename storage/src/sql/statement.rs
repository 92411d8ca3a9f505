//! A statement builder for both SQL dialects.

use sqlx::{Any, any::AnyArguments, query::Query};

use super::SqlStoreDialect;

/// A bind parameter.
#[derive(Clone, Debug)]
pub(super) enum SqlBindValue {
    Number(i64),
    Bytes(Vec<u8>),
    NullNumber,
    NullBytes,
}

impl SqlBindValue {
    pub(super) fn size(&self) -> usize {
        match self {
            Self::Bytes(bytes) => bytes.len(),
            _ => 8,
        }
    }
}

impl From<u64> for SqlBindValue {
    fn from(number: u64) -> Self {
        Self::Number(number.cast_signed())
    }
}

impl From<&str> for SqlBindValue {
    fn from(text: &str) -> Self {
        Self::Bytes(text.as_bytes().to_vec())
    }
}

/// A SQL statement under construction.
#[derive(Debug)]
pub(super) struct SqlStatementBuilder {
    dialect: SqlStoreDialect,
    text: String,
    values: Vec<SqlBindValue>,
}

impl SqlStatementBuilder {
    pub(super) fn new(dialect: SqlStoreDialect, text: &str) -> Self {
        Self {
            dialect,
            text: text.to_owned(),
            values: Vec::new(),
        }
    }

    pub(super) fn push(&mut self, text: &str) -> &mut Self {
        self.text.push_str(text);
        self
    }

    /// Appends a bind parameter.
    pub(super) fn bind(&mut self, value: impl Into<SqlBindValue>) -> &mut Self {
        self.values.push(value.into());
        match self.dialect {
            SqlStoreDialect::Postgres => self.text += &format!("${}", self.values.len()),
            SqlStoreDialect::MySql => self.text.push('?'),
        }
        self
    }

    /// Appends a parenthesized list of bind parameters.
    pub(super) fn list(&mut self, values: impl IntoIterator<Item = SqlBindValue>) -> &mut Self {
        for (index, value) in values.into_iter().enumerate() {
            self.push(if index == 0 { "(" } else { ", " }).bind(value);
        }
        self.push(")")
    }

    /// Appends the `VALUES` clause of an `INSERT`.
    pub(super) fn rows(&mut self, rows: impl IntoIterator<Item = Vec<SqlBindValue>>) -> &mut Self {
        for (index, row) in rows.into_iter().enumerate() {
            self.push(if index == 0 { " VALUES " } else { ", " })
                .list(row);
        }
        self
    }

    /// Turns an `INSERT` into an upsert on `keys`.
    pub(super) fn on_conflict_update(&mut self, keys: &str, columns: &[&str]) -> &mut Self {
        match self.dialect {
            SqlStoreDialect::Postgres => {
                self.push(&format!(" ON CONFLICT ({keys}) DO UPDATE SET "))
            }
            SqlStoreDialect::MySql => self.push(" ON DUPLICATE KEY UPDATE "),
        };
        for (index, column) in columns.iter().enumerate() {
            let comma = if index == 0 { "" } else { ", " };
            match self.dialect {
                SqlStoreDialect::Postgres => {
                    self.push(&format!("{comma}{column} = EXCLUDED.{column}"))
                }
                SqlStoreDialect::MySql => self.push(&format!("{comma}{column} = VALUES({column})")),
            };
        }
        self
    }

    /// Builds the query. Its text consists only of constants and placeholders.
    pub(super) fn query(self) -> Query<'static, Any, AnyArguments> {
        // Variable-length lists would flood the server's prepared statement cache.
        let is_cached = self.values.len() < 16;
        let mut query = sqlx::query(sqlx::AssertSqlSafe(self.text)).persistent(is_cached);
        for value in self.values {
            query = match value {
                SqlBindValue::Number(number) => query.bind(number),
                SqlBindValue::Bytes(bytes) => query.bind(bytes),
                SqlBindValue::NullNumber => query.bind(None::<i64>),
                SqlBindValue::NullBytes => query.bind(None::<Vec<u8>>),
            };
        }
        query
    }
}
