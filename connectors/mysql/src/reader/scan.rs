//! Reads MySQL and MariaDB tables for `hermod verify`.

use async_trait::async_trait;
use hermod_connectors_sql::{
    query::reader::{SqlQueryOrigin, SqlQueryReader},
    scan::reader::{RowValueSupport, SqlScanReader, hex_digits, number_literal, table_description},
};
use hermod_sdk::{
    Column, ColumnKind, ConnectorError, ErrorKind, Text,
    scan::{RowVisitor, ScannedRow, TableDescription, unquote},
    temporal,
};

use super::{MysqlReader, with_hint};
use crate::{
    client::{MysqlTextRow, quote_identifier, quote_literal},
    error::MysqlSessionError,
    source::codec::column_type::MysqlCdcType,
};

/// A read-only session that scans tables.
pub struct MysqlScanReader {
    reader: MysqlReader,
    columns: Vec<Column>,
}

impl MysqlScanReader {
    /// Wraps a session.
    pub fn new(reader: MysqlReader) -> Self {
        let columns = Vec::new();
        Self { reader, columns }
    }

    fn encode(&self, row: &MysqlTextRow, columns: &[usize], scanned: &mut ScannedRow) {
        scanned.clear();
        for (column, value) in columns.iter().zip(row.fields()) {
            let (_, writer) = &self.reader.columns[*column];
            scanned.push_with(|out| {
                if let Some(value) = value {
                    writer.write(out, value);
                }
            });
        }
    }
}

/// Source: server error references of MySQL 8.4 and MariaDB 10.11.
fn scan_error(error: MysqlSessionError) -> ConnectorError {
    match error.code() {
        // A literal is not in the column's character set, or is not a valid date or time. The
        // server's text would quote it.
        Some(code @ (1267 | 1270 | 1271 | 1292 | 1300 | 1525 | 3854 | 3988)) => {
            let message = format!("the server cannot convert a value (error {code})");
            ConnectorError::new(ErrorKind::Rejected, message)
        }
        _ => error.into(),
    }
}

/// Returns the literal for a text column. An `enum` or `set` sorts by its number, but is compared
/// with a string by its label, so its literal must be the number.
fn text_literal(column: &Column, text: &str) -> Option<String> {
    let position = |labels: &[String], label: &str| labels.iter().position(|own| own == label);
    match MysqlCdcType::parse(&column.native) {
        Some(MysqlCdcType::Enum(labels)) => match position(&labels, text) {
            Some(index) => Some((index + 1).to_string()),
            // The value that the server stores for an invalid label.
            None => text.is_empty().then(|| "0".to_owned()),
        },
        Some(MysqlCdcType::Set(labels)) => {
            let members = text.split(',').filter(|label| !label.is_empty());
            let bits = members.map(|label| Some(1_u64 << position(&labels, label)?));
            bits.sum::<Option<u64>>().map(|bits| bits.to_string())
        }
        // The server strips the padding, and some collations do not ignore it.
        Some(MysqlCdcType::Char(_)) => Some(quote_literal(text.trim_end_matches(' '))),
        _ => Some(quote_literal(text)),
    }
}

#[async_trait]
impl SqlScanReader for MysqlScanReader {
    async fn describe(
        &mut self,
        origin: &SqlQueryOrigin,
    ) -> Result<Option<TableDescription>, ConnectorError> {
        let rows = match origin {
            SqlQueryOrigin::Table(name) => match self.reader.inspect_table(name).await {
                // The database or the table is unknown.
                Err(error) if matches!(error.code(), Some(1049 | 1146)) => return Ok(None),
                facts => self
                    .reader
                    .describe_table(name, &facts.map_err(with_hint)?)?,
            },
            SqlQueryOrigin::Query(query) => self.reader.describe_query(query).await?,
        };

        let mut description = table_description(rows);
        for (column, order) in description.columns.iter().zip(&mut description.orders) {
            if matches!(
                column.kind,
                ColumnKind::Date | ColumnKind::DateTime | ColumnKind::Instant
            ) {
                *order = Text::from_static("mysql date");
            }
        }
        self.columns.clone_from(&description.columns);
        Ok(Some(description))
    }

    fn row_value_support(&self) -> RowValueSupport {
        RowValueSupport::None
    }

    fn quote_identifier(&self, name: &str) -> String {
        quote_identifier(name)
    }

    fn select_item(&self, column: usize) -> String {
        self.reader.select_item(&self.columns[column])
    }

    fn literal(&self, column: usize, json: &str) -> Option<String> {
        let (column, text) = (&self.columns[column], unquote(json));
        match column.kind {
            // A `float` is compared as a `double`.
            ColumnKind::Float if column.size == Some(32) => {
                let number = f64::from(text.parse::<f32>().ok()?);
                number_literal(&format!("{number:e}"))
            }
            ColumnKind::Integer
            | ColumnKind::Unsigned
            | ColumnKind::Decimal
            | ColumnKind::Float => number_literal(&text),
            ColumnKind::Bytes => hex_digits(&text).map(|digits| format!("x'{digits}'")),
            ColumnKind::DateTime | ColumnKind::Instant => {
                // A zero date is not an instant, and a `datetime` has no offset.
                let utc = temporal::parse_instant(&text).map(temporal::format_date_time);
                Some(quote_literal(
                    utc.as_deref().unwrap_or(text.trim_end_matches('Z')),
                ))
            }
            _ => text_literal(column, &text),
        }
    }

    async fn stream(
        &mut self,
        sql: &str,
        columns: &[usize],
        visitor: &mut dyn RowVisitor,
    ) -> Result<(), ConnectorError> {
        if !self
            .reader
            .start_select(sql, &[])
            .await
            .map_err(scan_error)?
        {
            return Ok(());
        }
        let mut scanned = ScannedRow::default();
        while let Some(row) = self.reader.session.next_row().await? {
            self.encode(&row, columns, &mut scanned);
            visitor.visit(&scanned);
        }
        Ok(())
    }

    async fn stream_all(
        &mut self,
        statements: &[String],
        columns: &[usize],
        visitor: &mut dyn RowVisitor,
    ) -> Result<(), ConnectorError> {
        let outcome = self.reader.session.run_script(statements).await;
        let mut scanned = ScannedRow::default();
        for response in outcome.into_result().map_err(scan_error)? {
            for row in &response.rows {
                self.encode(row, columns, &mut scanned);
                visitor.visit(&scanned);
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn enum_and_set_literals_are_numbers() {
        let literal = |native: &'static str, text| {
            let mut column = Column::new("c", ColumnKind::Text);
            column.native = native.into();
            text_literal(&column, text)
        };
        assert_eq!(literal("enum('z','a')", "a").unwrap(), "2");
        assert_eq!(literal("enum('z','a')", "b"), None);
        assert_eq!(literal("set('x','y','z')", "x,z").unwrap(), "5");
        assert_eq!(literal("char(4)", "ab  ").unwrap(), "'ab'");
        assert_eq!(literal("varchar(4)", "a' ").unwrap(), "'a'' '");
    }
}
