//! Builds the statements that read a table by key range, by key or in storage order.

use std::time::Duration;

use async_trait::async_trait;
use hermod_sdk::{
    Column, ColumnKind, ConnectorError, ErrorKind, Text,
    scan::{
        ChecksumColumn, KeyRange, RangeChecksum, RowKey, RowVisitor, ScannedRow, TableDescription,
        TableScan,
    },
};
use tokio::time::timeout;

use super::{
    STATEMENT_TIMEOUT_MS,
    reader::{RowValueSupport, SqlScanReader},
};
use crate::query::reader::SqlQueryOrigin;

/// Maximum number of keys in one statement. SQLite limits the depth of an expression to 1,000, and
/// MariaDB turns a list of that length into a subquery.
const KEYS_PER_STATEMENT: usize = 500;

/// Reads the selected rows and columns of a table or query.
pub struct SqlTableScan {
    reader: Box<dyn SqlScanReader>,
    /// The table expression.
    from: String,
    /// Conditions that every row meets.
    filters: Vec<String>,
    description: TableDescription,
    /// The reader's index of each described column.
    reader_columns: Vec<usize>,
}

impl SqlTableScan {
    /// Creates a scan of the origin that `reader` has just described.
    pub fn new(
        reader: Box<dyn SqlScanReader>,
        origin: &SqlQueryOrigin,
        description: TableDescription,
    ) -> Self {
        let from = match origin {
            SqlQueryOrigin::Table(name) => name.quoted(|part| reader.quote_identifier(part)),
            // The newline ends any trailing line comment.
            SqlQueryOrigin::Query(query) => format!("({query}\n) AS hermod_rows"),
        };
        let mut scan = Self {
            reader,
            from,
            filters: Vec::new(),
            reader_columns: (0..description.columns.len()).collect(),
            description,
        };
        let key = scan.key_names();
        scan.set_key(&key);
        scan
    }

    /// Opens a table or query. Returns `None` if the table does not exist.
    pub async fn open(
        mut reader: Box<dyn SqlScanReader>,
        origin: &SqlQueryOrigin,
    ) -> Result<Option<Self>, ConnectorError> {
        let description = within_limit(reader.describe(origin)).await?;
        Ok(description.map(|description| Self::new(reader, origin, description)))
    }

    /// Returns the names of the key's columns, in index order.
    pub fn key_names(&self) -> Vec<String> {
        let name = |index: &usize| self.description.columns[*index].name.to_string();
        self.description.key.iter().map(name).collect()
    }

    /// Sets the key. The table counts as keyless if one of the columns is missing, or holds arrays
    /// or JSON, which have no literals in common across databases.
    pub fn set_key(&mut self, names: &[String]) {
        let columns = &mut self.description.columns;
        let is_scalar = |column: &Column| !column.list && column.kind != ColumnKind::Json;
        let position = |name: &String| {
            let mut columns = columns.iter();
            columns.position(|column| *column.name == **name && is_scalar(column))
        };
        let key: Option<Vec<usize>> = names.iter().map(position).collect();
        let key = key.unwrap_or_default();
        for (index, column) in columns.iter_mut().enumerate() {
            column.key = key.contains(&index);
        }
        self.description.key = key;
    }

    /// Sets the name that the rows' messages have.
    pub fn set_table_name(&mut self, schema: Text, table: Text) {
        (self.description.schema, self.description.table) = (schema, table);
    }

    /// Hides the columns for which `keep` returns `false`.
    pub fn retain_columns(&mut self, keep: impl Fn(&Column) -> bool) {
        let key = self.key_names();
        for index in (0..self.reader_columns.len()).rev() {
            if !keep(&self.description.columns[index]) {
                self.description.columns.remove(index);
                self.description.orders.remove(index);
                self.reader_columns.remove(index);
            }
        }
        self.set_key(&key);
    }

    /// Hides the rows that do not meet a SQL condition.
    pub fn add_filter(&mut self, condition: &str) {
        self.filters.push(format!("({condition})"));
    }

    /// Hides the rows of tables that inherit from this one. Only PostgreSQL has those.
    pub fn exclude_child_tables(&mut self) {
        self.from.insert_str(0, "ONLY ");
    }

    /// Reads the rows of a [`TableSample`](hermod_sdk::internal::TableSample).
    pub(super) async fn sample(&mut self, limit: usize) -> Result<Vec<ScannedRow>, ConnectorError> {
        let columns: Vec<_> = (0..self.reader_columns.len()).collect();
        let key = self.quoted_key();
        let mut rows = Vec::new();

        if !key.is_empty() {
            let select = self.select(&columns, &[]);
            let ends = [key.join(", "), key.join(" DESC, ") + " DESC"]
                .map(|order| format!("{select} ORDER BY {order} LIMIT {}", limit / 2));
            let mut visitor = |row: &ScannedRow| rows.push(row.clone());
            let read = self
                .reader
                .stream_all(&ends, &self.reader_columns, &mut visitor);
            within_limit(read).await?;
            return Ok(rows);
        }

        let mut start = None;
        loop {
            let segment = within_limit(self.reader.segment(&self.from, start)).await?;
            let select = self.select(&columns, &segment.conditions);
            let sql = format!("{select} LIMIT {}", limit - rows.len());
            self.stream(&sql, &columns, &mut |row: &ScannedRow| {
                rows.push(row.clone());
            })
            .await?;

            start = segment.next;
            if start.is_none() || rows.len() >= limit {
                return Ok(rows);
            }
        }
    }

    pub(super) fn into_reader(self) -> Box<dyn SqlScanReader> {
        self.reader
    }

    pub(super) fn quote_identifier(&self, name: &str) -> String {
        self.reader.quote_identifier(name)
    }

    fn quoted_key(&self) -> Vec<String> {
        let names = self.key_names();
        names
            .iter()
            .map(|name| self.quote_identifier(name))
            .collect()
    }

    fn literals(&self, key: &RowKey) -> Option<Vec<String>> {
        let values = self.description.key.iter().zip(key);
        values
            .map(|(index, value)| self.reader.literal(self.reader_columns[*index], value))
            .collect()
    }

    fn select(&self, columns: &[usize], conditions: &[String]) -> String {
        let item = |index: &usize| self.reader.select_item(self.reader_columns[*index]);
        let items: Vec<_> = columns.iter().map(item).collect();
        let mut sql = format!("SELECT {} FROM {}", items.join(", "), self.from);
        for (index, condition) in self.filters.iter().chain(conditions).enumerate() {
            sql.push_str(if index == 0 { " WHERE " } else { " AND " });
            sql.push_str(condition);
        }
        sql
    }

    fn select_range(
        &self,
        range: KeyRange<'_>,
        columns: &[usize],
    ) -> Result<String, ConnectorError> {
        let names = self.quoted_key();
        let mut conditions = Vec::new();
        for (bound, operator) in [(range.after, ">"), (range.until, "<=")] {
            let Some(bound) = bound else { continue };
            let values = self.literals(bound).ok_or_else(|| {
                let message = "the bound of a key range does not fit the key's type";
                ConnectorError::new(ErrorKind::Rejected, message)
            })?;
            let support = self.reader.row_value_support();
            conditions.push(comparison(&names, operator, &values, support));
        }
        let (select, order) = (self.select(columns, &conditions), names.join(", "));
        Ok(format!("{select} ORDER BY {order} LIMIT {}", range.limit))
    }

    /// Returns the condition that matches the given keys, each a list of literals.
    fn membership(&self, keys: &[Vec<String>]) -> String {
        let names = self.quoted_key();
        let list = |format_key: &dyn Fn(&[String]) -> String, separator: &str| {
            let keys: Vec<_> = keys.iter().map(|key| format_key(key)).collect();
            keys.join(separator)
        };
        if let [name] = &names[..] {
            return format!("{name} IN ({})", list(&|key| key.concat(), ", "));
        }
        if self.reader.row_value_support() == RowValueSupport::Lists {
            let columns = &self.description.columns;
            let row = |key: &[String]| {
                let values = key.iter().zip(&self.description.key);
                let values = values.map(|(value, at)| format!("{value}::{}", columns[*at].native));
                format!("({})", values.collect::<Vec<_>>().join(", "))
            };
            return format!("({}) IN (VALUES {})", names.join(", "), list(&row, ", "));
        }
        let equality = |key: &[String]| {
            let pairs = names.iter().zip(key);
            let pairs = pairs.map(|(name, value)| format!("{name} = {value}"));
            pairs.collect::<Vec<_>>().join(" AND ")
        };
        format!("({})", list(&equality, " OR "))
    }

    async fn stream(
        &mut self,
        sql: &str,
        columns: &[usize],
        visitor: &mut dyn RowVisitor,
    ) -> Result<(), ConnectorError> {
        let columns: Vec<_> = columns.iter().map(|at| self.reader_columns[*at]).collect();
        within_limit(self.reader.stream(sql, &columns, visitor)).await
    }
}

/// Compares a key with a bound. `operator` is `>` or `<=`.
fn comparison(
    names: &[String],
    operator: &str,
    values: &[String],
    support: RowValueSupport,
) -> String {
    match (names, values) {
        ([name, names @ ..], [value, values @ ..])
            if !names.is_empty() && support == RowValueSupport::None =>
        {
            let (strict, rest) = (&operator[..1], comparison(names, operator, values, support));
            format!("({name} {strict} {value} OR {name} = {value} AND {rest})")
        }
        _ => format!("({}) {operator} ({})", names.join(", "), values.join(", ")),
    }
}

/// Gives up on a server that does not even report that a statement timed out.
pub(super) async fn within_limit<T>(
    statement: impl Future<Output = Result<T, ConnectorError>>,
) -> Result<T, ConnectorError> {
    let limit = Duration::from_millis(STATEMENT_TIMEOUT_MS + 10_000);
    timeout(limit, statement).await.unwrap_or_else(|_| {
        let message = format!("the database did not respond within {} s", limit.as_secs());
        Err(ConnectorError::new(ErrorKind::Unavailable, message))
    })
}

#[async_trait]
impl TableScan for SqlTableScan {
    fn description(&self) -> &TableDescription {
        &self.description
    }

    async fn read_range(
        &mut self,
        range: KeyRange<'_>,
        columns: &[usize],
        visitor: &mut dyn RowVisitor,
    ) -> Result<(), ConnectorError> {
        let sql = self.select_range(range, columns)?;
        self.stream(&sql, columns, visitor).await
    }

    async fn read_keys(
        &mut self,
        keys: &[&RowKey],
        columns: &[usize],
        visitor: &mut dyn RowVisitor,
    ) -> Result<(), ConnectorError> {
        let keys: Vec<_> = keys.iter().filter_map(|key| self.literals(key)).collect();
        let mut pending: Vec<&[Vec<String>]> = keys.chunks(KEYS_PER_STATEMENT).collect();
        while let Some(keys) = pending.pop() {
            let sql = self.select(columns, &[self.membership(keys)]);
            match self.stream(&sql, columns, visitor).await {
                // The server rejects a literal before it returns any row. Bisect to find it.
                Err(error) if error.kind() == ErrorKind::Rejected => {
                    if keys.len() > 1 {
                        pending.extend(keys.chunks(keys.len().div_ceil(2)));
                    }
                }
                result => result?,
            }
        }
        Ok(())
    }

    async fn read_segment(
        &mut self,
        start: Option<i64>,
        columns: &[usize],
        visitor: &mut dyn RowVisitor,
    ) -> Result<Option<i64>, ConnectorError> {
        let segment = within_limit(self.reader.segment(&self.from, start)).await?;
        let sql = self.select(columns, &segment.conditions);
        self.stream(&sql, columns, visitor).await?;
        Ok(segment.next)
    }

    async fn key_after(
        &mut self,
        after: Option<&RowKey>,
        rows: usize,
    ) -> Result<Option<RowKey>, ConnectorError> {
        let columns = self.description.key.clone();
        let range = KeyRange {
            after,
            until: None,
            limit: 1,
        };
        let select = self.select_range(range, &columns)?;
        let sql = format!("{select} OFFSET {}", rows.saturating_sub(1));
        let mut key = None;
        let mut visitor = |row: &ScannedRow| key = Some(row.key(0..columns.len()));
        self.stream(&sql, &columns, &mut visitor).await?;
        Ok(key)
    }

    async fn checksum(
        &mut self,
        range: KeyRange<'_>,
        columns: &[ChecksumColumn],
    ) -> Result<RangeChecksum, ConnectorError> {
        let indexes: Vec<_> = columns.iter().map(|column| column.index).collect();
        let select = self.select_range(range, &indexes)?;
        let mut columns = columns.to_vec();
        for column in &mut columns {
            column.index = self.reader_columns[column.index];
        }
        within_limit(self.reader.checksum(&select, &columns)).await
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn composite_bound_is_expanded_only_where_row_values_use_no_index() {
        let (names, values) = (["a", "b", "c"], ["1", "2", "3"]);
        let (names, values) = (names.map(str::to_owned), values.map(str::to_owned));
        assert_eq!(
            comparison(&names, "<=", &values, RowValueSupport::None),
            "(a < 1 OR a = 1 AND (b < 2 OR b = 2 AND (c) <= (3)))"
        );
        assert_eq!(
            comparison(&names, ">", &values, RowValueSupport::Comparisons),
            "(a, b, c) > (1, 2, 3)"
        );
    }
}
