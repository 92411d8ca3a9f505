//! Reads rows from a SQLite file for `sql_query`.
//!
//! The file may belong to another application, so it is opened read-only, and no read transaction
//! stays open for longer than one page. A long read would block other writers or their WAL
//! checkpoints.

pub mod scan;

use std::{
    io,
    os::unix::fs::MetadataExt as _,
    path::{Path, PathBuf},
    time::Duration,
};

use async_trait::async_trait;
use base64::{Engine as _, engine::general_purpose::STANDARD};
use futures_util::TryStreamExt as _;
use hermod_sdk::{Column, ColumnKind, ConnectorError, Dataset, ErrorKind, SourceSystem};
use rustix::fs::Access;
use sqlx::{
    AssertSqlSafe, ConnectOptions as _, Connection as _, Row as _, Sqlite, SqliteConnection,
    TypeInfo as _, ValueRef as _,
    query::Query,
    sqlite::{SqliteArguments, SqliteConnectOptions, SqliteRow},
};

use super::{column_type, error::connector_error, file, size_guard, statement::quote_identifier};
use crate::{
    hex::decode_hex,
    query::{
        config::SqlReaderConfig,
        cursor::SqlCursorValue,
        reader::{SqlQueryOrigin, SqlQueryReader, SqlResultDescription},
        rows::SqlRowEncoder,
        select::BoundSelect,
        size_limit::RowSizeLimit,
    },
};

/// Name of the temporary view through which the columns of the user's statement are inspected.
const VIEW: &str = "hermod_described";

/// A read-only connection.
pub struct SqliteReader {
    path: PathBuf,
    /// Inode of the open file, to detect when another file replaces it.
    inode: u64,
    pub(super) connection: SqliteConnection,
    columns: Vec<Column>,
    /// Indexes of the columns that had no value from which to infer a kind.
    undetermined: Vec<usize>,
    /// Indexes of the columns that a query or a view may compute.
    computed: Vec<usize>,
}

fn database_path(config: &SqlReaderConfig) -> Result<PathBuf, ConnectorError> {
    if let Some(path) = &config.path {
        return Ok(path.clone());
    }
    let text = config.connection_string.as_ref();
    let text = text.map(hermod_sdk::Secret::resolve).transpose()?;
    Ok(path_in(&text.unwrap_or_default()))
}

/// Extracts the path from `sqlite:/path`, `sqlite:///path` or `sqlite://directory/file`.
pub fn path_in(connection_string: &str) -> PathBuf {
    let path = connection_string.trim().strip_prefix("sqlite:");
    let path = path.unwrap_or(connection_string);
    let path = path.strip_prefix("//").unwrap_or(path);
    let path = path.split_once('?').map_or(path, |(path, _)| path);
    let path = percent_encoding::percent_decode_str(path).decode_utf8_lossy();
    path.into_owned().into()
}

/// Rejects SQL with an additional statement that could open another file (I10). The driver runs
/// every statement in the text.
fn check_no_file_access(sql: String) -> Result<AssertSqlSafe<String>, ConnectorError> {
    let trailing = sql.split_once(';').map_or("", |(_, rest)| rest);
    let mut words = trailing.split(|c: char| !c.is_ascii_alphanumeric() && c != '_');
    let opens_files = |word: &str| {
        let keywords = ["ATTACH", "VACUUM", "PRAGMA"];
        keywords.iter().any(|key| word.eq_ignore_ascii_case(key))
    };
    if words.any(opens_files) {
        let message = "the query must not contain an ATTACH, VACUUM or PRAGMA statement";
        return Err(ConnectorError::new(ErrorKind::ACTION_REQUIRED, message)
            .with_remedy("use a single SELECT"));
    }
    Ok(AssertSqlSafe(sql))
}

/// Returns the inode of a file, or 0 if it does not exist.
async fn file_inode(path: &Path) -> u64 {
    let metadata = tokio::fs::metadata(path).await;
    metadata.map_or(0, |metadata| metadata.ino())
}

/// Checks whether a file can be read, as far as that is possible before SQLite tries.
fn check_readable(path: &Path) -> Result<(), ConnectorError> {
    file::check_access(path, hermod_sdk::access::FileAccess::Read)?;
    let display_path = path.display();
    let (message, hint) = match file::check_permission(path, Access::READ_OK) {
        Ok(()) if path.is_dir() => (
            format!("`{display_path}` is a directory"),
            "specify the path of a database file",
        ),
        Ok(()) => return Ok(()),
        Err(error) if error.kind() == io::ErrorKind::NotFound => (
            format!("file `{display_path}` does not exist"),
            "correct `path`; the source does not create the file",
        ),
        Err(error) if error.kind() == io::ErrorKind::PermissionDenied => (
            format!("file `{display_path}` is not readable by this user"),
            "give the user read permission on the file",
        ),
        Err(error) => return Err(hermod_connectors_kit::disk::error("open", path, error)),
    };
    Err(ConnectorError::new(ErrorKind::ACTION_REQUIRED, message).with_remedy(hint))
}

/// Converts a SQLite error into a connector error.
fn query_error(error: sqlx::Error) -> ConnectorError {
    let sqlite_message = error
        .as_database_error()
        .map(|error| error.message().to_owned());
    let error = connector_error(error);
    match sqlite_message {
        // `no such table: t`, `no such column: c`, `near "FORM": syntax error`.
        Some(sqlite_message) if error.kind() == ErrorKind::ACTION_REQUIRED => ConnectorError::new(
            ErrorKind::ACTION_REQUIRED,
            format!("SQLite error: {sqlite_message}"),
        )
        .with_remedy("correct `table`, `query`, `key` or `incremental_column`"),
        _ => error,
    }
}

/// Returns the column kind for a declared type.
fn kind_of(declared: &str) -> ColumnKind {
    let declared = declared.to_ascii_uppercase();
    let contains = |part| declared.contains(part);
    if contains("BOOL") {
        ColumnKind::Boolean
    } else if contains("DATE") || contains("TIME") || declared == "JSON" {
        // May hold text, seconds or days, depending on the application.
        ColumnKind::Text
    } else {
        column_type::from_declared(&declared)
    }
}

impl SqliteReader {
    /// Opens the SQLite file for reading.
    pub async fn connect(config: &SqlReaderConfig) -> Result<Self, ConnectorError> {
        // Another application may hold the write lock for a while.
        Self::open(
            database_path(config)?,
            Duration::from_millis(config.timeout_ms / 2),
        )
        .await
    }

    pub(super) async fn open(
        path: PathBuf,
        busy_timeout: Duration,
    ) -> Result<Self, ConnectorError> {
        let checked = path.clone();
        let checked = tokio::task::spawn_blocking(move || check_readable(&checked)).await;
        checked.map_err(|error| {
            ConnectorError::new(ErrorKind::Internal, "cannot check the database file")
                .with_source(error)
        })??;
        let options = SqliteConnectOptions::new()
            .filename(&path)
            .read_only(true)
            .busy_timeout(busy_timeout)
            // A statement that waits for its sinks would be reported as slow.
            .disable_statement_logging();
        let inode = file_inode(&path).await;
        let connection = SqliteConnection::connect_with(&options).await;
        Ok(Self {
            path,
            inode,
            connection: connection.map_err(connector_error)?,
            columns: Vec::new(),
            undetermined: Vec::new(),
            computed: Vec::new(),
        })
    }

    async fn ensure_same_file(&self) -> Result<(), ConnectorError> {
        if file_inode(&self.path).await == self.inode {
            return Ok(());
        }
        let message = format!("file `{}` was replaced", self.path.display());
        Err(ConnectorError::new(ErrorKind::Unavailable, message)
            .with_remedy("no action is needed; the source reopens it automatically"))
    }

    async fn rows(&mut self, sql: String) -> Result<Vec<SqliteRow>, ConnectorError> {
        let query = sqlx::query(check_no_file_access(sql)?);
        query
            .fetch_all(&mut self.connection)
            .await
            .map_err(query_error)
    }

    /// Infers the kind of each untyped column from its first value. That includes `BLOB` columns,
    /// because SQLite reports this type for the untyped columns of a view.
    async fn infer_computed_kinds(&mut self) -> Result<(), ConnectorError> {
        const SAMPLE_ROWS: usize = 10_000;

        self.undetermined.clear();
        for (index, column) in self.columns.clone().into_iter().enumerate() {
            if !matches!(column.kind, ColumnKind::Other | ColumnKind::Bytes) {
                continue;
            }

            let name = quote_identifier(&column.name);
            let sql = format!(
                "SELECT coalesce(\
                 (SELECT class FROM (SELECT typeof({name}) AS class FROM temp.{VIEW} \
                 LIMIT {SAMPLE_ROWS}) WHERE class <> 'null' LIMIT 1), \
                 (SELECT 'beyond the sample' FROM temp.{VIEW} LIMIT 1 OFFSET {SAMPLE_ROWS}), \
                 'none')"
            );
            let rows = self.rows(sql).await?;
            let class = rows
                .first()
                .and_then(|row| row.try_get::<String, _>(0).ok());

            if class.as_deref() == Some("none") {
                self.undetermined.push(index);
            }
            self.columns[index].kind = match (class.as_deref(), column.kind) {
                (Some("integer"), _) => ColumnKind::Integer,
                (Some("real"), _) => ColumnKind::Float,
                (Some("blob"), _) => ColumnKind::Bytes,
                (Some("text"), _) | (_, ColumnKind::Other) => ColumnKind::Text,
                (_, declared) => declared,
            };
        }
        Ok(())
    }
}

/// A value in its storage class, regardless of the column's declared type.
pub(super) enum SqliteStoredValue {
    Null,
    Integer(i64),
    Real(f64),
    Text(String),
    Blob(Vec<u8>),
}

impl SqliteStoredValue {
    pub(super) fn from_row(row: &SqliteRow, index: usize) -> sqlx::Result<Self> {
        let raw = row.try_get_raw(index)?;
        if raw.is_null() {
            return Ok(Self::Null);
        }
        let kind = raw.type_info().name().to_owned();
        Ok(match &*kind {
            "INTEGER" => Self::Integer(row.try_get_unchecked(index)?),
            "REAL" => Self::Real(row.try_get_unchecked(index)?),
            "BLOB" => Self::Blob(row.try_get_unchecked(index)?),
            _ => Self::Text(row.try_get_unchecked(index)?),
        })
    }

    pub(super) fn cursor_value(&self) -> Option<SqlCursorValue> {
        Some(match self {
            Self::Null => return None,
            Self::Integer(number) => SqlCursorValue::Number(number.to_string()),
            Self::Real(number) => SqlCursorValue::Number(number.to_string()),
            Self::Text(text) => SqlCursorValue::from_timestamp(text.clone()),
            Self::Blob(bytes) => SqlCursorValue::from_bytes(bytes),
        })
    }

    /// Returns whether a sink would misread the value. Only the column's kind tells base64 from text.
    pub(super) fn conflicts_with(&self, column: &Column) -> bool {
        match self {
            Self::Null => false,
            Self::Blob(_) => column.kind != ColumnKind::Bytes,
            _ => column.kind == ColumnKind::Bytes,
        }
    }

    pub(super) fn write(&self, column: &Column, out: &mut Vec<u8>) {
        match self {
            Self::Null => out.extend_from_slice(b"null"),
            Self::Integer(number @ (0 | 1)) if column.kind == ColumnKind::Boolean => {
                out.extend_from_slice(if *number == 1 { b"true" } else { b"false" });
            }
            Self::Integer(number) => out.extend_from_slice(number.to_string().as_bytes()),
            Self::Real(number) if number.is_finite() => {
                // Writing to a `Vec` cannot fail.
                serde_json::to_writer(out, number).ok();
            }
            Self::Real(number) => out.extend_from_slice(format!("\"{number}\"").as_bytes()),
            Self::Text(text) => {
                serde_json::to_writer(out, text).ok();
            }
            Self::Blob(bytes) => {
                serde_json::to_writer(out, &STANDARD.encode(bytes)).ok();
            }
        }
    }
}

/// Binds a value. Returns `None` if it is corrupt.
fn bind_cursor_value<'q>(
    query: Query<'q, Sqlite, SqliteArguments>,
    value: &SqlCursorValue,
) -> Option<Query<'q, Sqlite, SqliteArguments>> {
    Some(match value {
        // Bind a number as a number: SQLite would not treat its text form as equal to the stored
        // value.
        SqlCursorValue::Number(text) => match text.parse::<i64>() {
            Ok(number) => query.bind(number),
            Err(_) => query.bind(text.parse::<f64>().ok()?),
        },
        SqlCursorValue::Plain(text) | SqlCursorValue::Text(text) => query.bind(text.clone()),
        SqlCursorValue::Bytes(digits) => query.bind(decode_hex(digits)?),
    })
}

#[async_trait]
impl SqlQueryReader for SqliteReader {
    async fn describe(
        &mut self,
        origin: &SqlQueryOrigin,
    ) -> Result<SqlResultDescription, ConnectorError> {
        let sql = match origin {
            SqlQueryOrigin::Table(name) => {
                format!("SELECT * FROM {}", name.quoted(quote_identifier))
            }
            SqlQueryOrigin::Query(query) => query.clone(),
        };
        // Temporary objects are not stored in the file.
        self.rows(format!("DROP VIEW IF EXISTS temp.{VIEW}"))
            .await?;
        self.rows(format!("CREATE TEMP VIEW {VIEW} AS {sql}"))
            .await?;
        // SQLite resolves the names in a view only when it is queried.
        self.rows(format!("SELECT * FROM temp.{VIEW} LIMIT 0"))
            .await?;
        let described = match origin {
            SqlQueryOrigin::Table(name) => &name.table,
            SqlQueryOrigin::Query(_) => VIEW,
        };
        let sql = format!(
            "SELECT name, type, \"notnull\", pk, {} FROM pragma_table_xinfo(?1) c WHERE hidden <> 1",
            super::column_type::IGNORES_CASE
        );
        let rows = sqlx::query(AssertSqlSafe(sql))
            .bind(described)
            .fetch_all(&mut self.connection)
            .await;
        let mut description = SqlResultDescription::default();
        let mut key = Vec::new();
        self.columns.clear();
        self.computed.clear();
        for row in rows.map_err(query_error)? {
            let (name, declared): (String, String) = (
                row.try_get(0).map_err(query_error)?,
                row.try_get(1).map_err(query_error)?,
            );
            let is_required: bool = row.try_get(2).map_err(query_error)?;
            let position: i64 = row.try_get(3).map_err(query_error)?;
            let mut column = Column::new(name.clone(), kind_of(&declared));
            // A SQLite primary key may be NULL, unless it is an alias for the rowid.
            let is_rowid = position > 0 && declared.eq_ignore_ascii_case("INTEGER");
            column.nullable = !(is_required || is_rowid);
            column.ignores_case = row.try_get(4).map_err(query_error)?;
            if column.kind == ColumnKind::Integer {
                column.size = Some(64);
            }
            if declared.is_empty() {
                self.computed.push(self.columns.len());
            }
            self.columns.push(column);
            if position > 0 {
                key.push((position, name));
            }
        }
        // Only a table has a key.
        if !key.is_empty() {
            self.computed.clear();
        }
        key.sort();
        description.system = SourceSystem::Sqlite;
        description.key = key.into_iter().map(|(_, name)| name).collect();
        if let SqlQueryOrigin::Table(name) = origin {
            description.table = name.table.clone().into();
        }
        self.infer_computed_kinds().await?;
        description.columns.clone_from(&self.columns);
        Ok(description)
    }

    fn quote_identifier(&self, name: &str) -> String {
        quote_identifier(name)
    }

    fn select_list(&self, columns: &[Column], size_limit: &RowSizeLimit) -> String {
        // To measure a computed value, SQLite would compute it again.
        let mut size_limit = size_limit.clone();
        size_limit.exempt.extend(&self.computed);
        size_guard::select_list(columns, &size_limit)
    }

    /// A column can hold values of any type, and its affinity is applied in comparisons where
    /// possible.
    fn is_typed(&self) -> bool {
        false
    }

    fn placeholder(&self, number: usize, _column: &Column) -> String {
        format!("?{number}")
    }

    async fn read(
        &mut self,
        select: &BoundSelect,
        rows: &mut SqlRowEncoder,
    ) -> Result<(), ConnectorError> {
        self.ensure_same_file().await?;
        let query = sqlx::query(check_no_file_access(select.sql.clone())?);
        let mut values = select.values.iter().enumerate();
        let bind = |query, (index, value): (usize, &SqlCursorValue)| {
            bind_cursor_value(query, value)
                .ok_or_else(|| value.corrupt_error(&format!("?{}", index + 1)))
        };
        let query = values.try_fold(query, bind)?;
        let mut stream = query.fetch(&mut self.connection);
        while let Some(row) = stream.try_next().await.map_err(query_error)? {
            for (index, column) in self.columns.iter().enumerate() {
                let value = SqliteStoredValue::from_row(&row, index).or_else(|error| match row
                    .try_get_unchecked::<&[u8], _>(
                    index,
                ) {
                    Ok(bytes) if rows.mark_invalid(column) => Ok(SqliteStoredValue::Text(
                        hermod_connectors_kit::unreadable::escaped(bytes),
                    )),
                    _ => Err(error),
                });
                let value = value.map_err(|error| {
                    let message = format!("a value in column `{}` is not valid text", column.name);
                    ConnectorError::new(ErrorKind::ACTION_REQUIRED, message)
                        .with_source(error)
                        .with_remedy("use a `query` that omits the column or CASTs it to BLOB")
                })?;
                if value.conflicts_with(column) && !self.undetermined.contains(&index) {
                    rows.reject(
                        column,
                        "mixes BLOB with another type; CAST it to one type in a `query`",
                    );
                }
                match value.cursor_value() {
                    None => rows.null(),
                    Some(cursor_value) => rows.value(
                        || cursor_value,
                        |out| {
                            value.write(column, out);
                            false
                        },
                    ),
                }
            }
            rows.skip(size_guard::skipped_bytes(&row, self.columns.len()).map_err(query_error)?);
            rows.finish_row();
        }
        Ok(())
    }

    async fn first_value(
        &mut self,
        select: &BoundSelect,
        _: &Column,
    ) -> Result<Option<SqlCursorValue>, ConnectorError> {
        self.ensure_same_file().await?;
        let rows = self.rows(select.sql.clone()).await?;
        let value = rows
            .first()
            .map(|row| SqliteStoredValue::from_row(row, 0))
            .transpose();
        Ok(value
            .map_err(query_error)?
            .and_then(|value| value.cursor_value()))
    }

    /// SQLite has one writer at a time, and values are assigned only while it holds the lock.
    async fn open_transactions(&mut self) -> Result<Option<Vec<String>>, ConnectorError> {
        Ok(Some(Vec::new()))
    }

    async fn tables(&mut self) -> Result<Vec<Dataset>, ConnectorError> {
        let sql = "SELECT type, name FROM sqlite_schema WHERE type IN ('table', 'view') \
                   AND name NOT LIKE 'sqlite\\_%' ESCAPE '\\' ORDER BY name LIMIT 1000";
        let rows = self.rows(sql.to_owned()).await?;
        let dataset = |row: &SqliteRow| {
            let (kind, name): (String, String) = (row.try_get(0)?, row.try_get(1)?);
            Ok(Dataset::new(kind, "", name))
        };
        let datasets: sqlx::Result<_> = rows.iter().map(dataset).collect();
        datasets.map_err(query_error)
    }
}
