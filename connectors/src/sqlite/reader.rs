//! A SQLite file as a database whose rows are asked for: see [`sql_query`](crate::sql_query).
//!
//! It may be another program's, so it is opened for reading alone, and no read stays open longer than a page takes: it would keep
//! others from writing, or their log from being taken in.

use std::{
    io,
    os::unix::fs::MetadataExt as _,
    path::{Path, PathBuf},
    time::Duration,
};

use async_trait::async_trait;
use base64::{Engine as _, engine::general_purpose::STANDARD};
use futures_util::TryStreamExt as _;
use hermod_sdk::{Column, ColumnKind, ConnectorError, Dataset, ErrorKind};
use rustix::fs::Access;
use sqlx::{
    AssertSqlSafe, Connection as _, Row as _, Sqlite, SqliteConnection, TypeInfo as _,
    ValueRef as _,
    query::Query,
    sqlite::{SqliteArguments, SqliteConnectOptions, SqliteRow},
};

use super::{file, kind, refusal::connector_error, statement::named};
use crate::{
    sql::ledger::bytes_of,
    sql_query::{
        SqlQueryConfig,
        reader::{Answer, Mark, Origin, Reader},
        rows::Rows,
        select::Select,
    },
};

/// What the user's statement is called in the session, where its columns can be looked at.
const VIEW: &str = "hermod_described";

/// One connection that reads.
pub(crate) struct SqliteReader {
    path: PathBuf,
    /// Number of the file that is open: another one may take its name.
    file: u64,
    connection: SqliteConnection,
    columns: Vec<Column>,
}

fn path(config: &SqlQueryConfig) -> Result<PathBuf, ConnectorError> {
    if let Some(path) = &config.path {
        return Ok(path.clone());
    }
    let text = config.connection_string.as_ref();
    let text = text.map(hermod_sdk::Secret::resolve).transpose()?;
    Ok(path_in(&text.unwrap_or_default()))
}

/// Parses `sqlite:/path`, `sqlite:///path` and `sqlite://folder/file`.
pub(crate) fn path_in(connection_string: &str) -> PathBuf {
    let path = connection_string.trim().strip_prefix("sqlite:");
    let path = path.unwrap_or(connection_string);
    let path = path.strip_prefix("//").unwrap_or(path);
    let path = path.split_once('?').map_or(path, |(path, _)| path);
    let path = percent_encoding::percent_decode_str(path).decode_utf8_lossy();
    path.into_owned().into()
}

/// Refuses SQL with a further statement that would open another file (I10). The driver runs every statement of a text.
fn confined(sql: String) -> Result<AssertSqlSafe<String>, ConnectorError> {
    let further = sql.split_once(';').map_or("", |(_, rest)| rest);
    let mut words = further.split(|c: char| !c.is_ascii_alphanumeric() && c != '_');
    let opens_files = |word: &str| {
        let keywords = ["ATTACH", "VACUUM", "PRAGMA"];
        keywords.iter().any(|key| word.eq_ignore_ascii_case(key))
    };
    if words.any(opens_files) {
        let message = "the query must not contain an ATTACH, VACUUM or PRAGMA statement";
        return Err(ConnectorError::new(ErrorKind::Auth, message).with_mend("use a single SELECT"));
    }
    Ok(AssertSqlSafe(sql))
}

/// Returns what tells a file from others, whatever their names; 0 if it is gone.
async fn number(path: &Path) -> u64 {
    let found = tokio::fs::metadata(path).await;
    found.map_or(0, |found| found.ino())
}

/// Says why a file cannot be read, as far as that is known before SQLite tries.
fn look(path: &Path) -> Result<(), ConnectorError> {
    file::check_access(path, hermod_sdk::access::FileAccess::Read)?;
    let shown = path.display();
    let (message, mend) = match file::allows(path, Access::READ_OK) {
        Ok(()) if path.is_dir() => (format!("`{shown}` is a folder"), "name a file in it"),
        Ok(()) => return Ok(()),
        Err(error) if error.kind() == io::ErrorKind::NotFound => (
            format!("the file `{shown}` does not exist"),
            "correct `path`; a source makes no file",
        ),
        Err(error) if error.kind() == io::ErrorKind::PermissionDenied => (
            format!("the file `{shown}` is closed to this user"),
            "give the user the right to read it",
        ),
        Err(error) => return Err(crate::file::disk::error("open", path, error)),
    };
    Err(ConnectorError::new(ErrorKind::Auth, message).with_mend(mend))
}

/// Says what SQLite refuses.
fn refused(error: sqlx::Error) -> ConnectorError {
    let said = error
        .as_database_error()
        .map(|error| error.message().to_owned());
    let error = connector_error(error);
    match said {
        // `no such table: t`, `no such column: c`, `near "FORM": syntax error`.
        Some(said) if error.kind() == ErrorKind::Auth => {
            ConnectorError::new(ErrorKind::Auth, format!("SQLite says: {said}"))
                .with_mend("correct `table`, the `query`, `key` or `incremental_column`")
        }
        _ => error,
    }
}

/// Returns what a column holds, by the type that it was declared with.
fn kind_of(declared: &str) -> ColumnKind {
    let declared = declared.to_ascii_uppercase();
    let has = |part| declared.contains(part);
    if has("BOOL") {
        ColumnKind::Boolean
    } else if has("DATE") || has("TIME") || declared == "JSON" {
        // Text, a count of seconds or of days: whatever the program writes there.
        ColumnKind::Text
    } else {
        kind::of(&declared)
    }
}

impl SqliteReader {
    pub(crate) async fn connect(config: &SqlQueryConfig) -> Result<Self, ConnectorError> {
        let path = path(config)?;
        let looked = path.clone();
        let looked = tokio::task::spawn_blocking(move || look(&looked)).await;
        looked.map_err(|error| {
            ConnectorError::new(ErrorKind::Internal, "looking at the file failed")
                .with_source(error)
        })??;
        let options = SqliteConnectOptions::new()
            .filename(&path)
            .read_only(true)
            // Another program may write the file for a while.
            .busy_timeout(Duration::from_millis(config.timeout_ms / 2));
        let file = number(&path).await;
        let connection = SqliteConnection::connect_with(&options).await;
        Ok(Self {
            path,
            file,
            connection: connection.map_err(connector_error)?,
            columns: Vec::new(),
        })
    }

    async fn refuse_another(&self) -> Result<(), ConnectorError> {
        if number(&self.path).await == self.file {
            return Ok(());
        }
        let message = format!(
            "the file `{}` was replaced by another one",
            self.path.display()
        );
        Err(ConnectorError::new(ErrorKind::Unavailable, message)
            .with_mend("it is opened again by itself"))
    }

    async fn rows(&mut self, sql: String) -> Result<Vec<SqliteRow>, ConnectorError> {
        let query = sqlx::query(confined(sql)?);
        query.fetch_all(&mut self.connection).await.map_err(refused)
    }

    /// Adds the kinds of columns that are computed: what the first row has.
    async fn look_into_rows(&mut self) -> Result<(), ConnectorError> {
        let open = self.columns.iter().enumerate();
        let open = open.filter(|(_, column)| column.kind == ColumnKind::Other);
        let open: Vec<usize> = open.map(|(at, _)| at).collect();
        if open.is_empty() {
            return Ok(());
        }
        let types = open
            .iter()
            .map(|at| format!("typeof({})", named(&self.columns[*at].name)));
        let types = types.collect::<Vec<_>>().join(", ");
        let rows = self
            .rows(format!("SELECT {types} FROM temp.{VIEW} LIMIT 1"))
            .await?;
        for (place, at) in open.into_iter().enumerate() {
            let found = rows
                .first()
                .and_then(|row| row.try_get::<String, _>(place).ok());
            let column = &mut self.columns[at];
            column.kind = match found.as_deref() {
                Some("integer") => ColumnKind::Integer,
                Some("real") => ColumnKind::Float,
                Some("blob") => ColumnKind::Bytes,
                _ => ColumnKind::Text,
            };
        }
        Ok(())
    }
}

/// A value as it is kept, whatever its column was declared as.
enum Kept {
    Null,
    Integer(i64),
    Real(f64),
    Text(String),
    Blob(Vec<u8>),
}

impl Kept {
    fn of(row: &SqliteRow, at: usize) -> sqlx::Result<Self> {
        let raw = row.try_get_raw(at)?;
        if raw.is_null() {
            return Ok(Self::Null);
        }
        let kind = raw.type_info().name().to_owned();
        Ok(match &*kind {
            "INTEGER" => Self::Integer(row.try_get_unchecked(at)?),
            "REAL" => Self::Real(row.try_get_unchecked(at)?),
            "BLOB" => Self::Blob(row.try_get_unchecked(at)?),
            _ => Self::Text(row.try_get_unchecked(at)?),
        })
    }

    fn mark(&self) -> Option<Mark> {
        Some(match self {
            Self::Null => return None,
            Self::Integer(number) => Mark::Number(number.to_string()),
            Self::Real(number) => Mark::Number(number.to_string()),
            Self::Text(text) => Mark::of_moment(text.clone()),
            Self::Blob(bytes) => Mark::of_bytes(bytes),
        })
    }

    fn write(&self, column: &Column, out: &mut Vec<u8>) {
        match self {
            Self::Null => out.extend_from_slice(b"null"),
            Self::Integer(number @ (0 | 1)) if column.kind == ColumnKind::Boolean => {
                out.extend_from_slice(if *number == 1 { b"true" } else { b"false" });
            }
            Self::Integer(number) => out.extend_from_slice(number.to_string().as_bytes()),
            Self::Real(number) if number.is_finite() => {
                // Writing into memory cannot fail.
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

/// Binds a value; nothing where it is damaged.
fn bound<'q>(
    query: Query<'q, Sqlite, SqliteArguments>,
    value: &Mark,
) -> Option<Query<'q, Sqlite, SqliteArguments>> {
    Some(match value {
        // Numbers are kept as numbers, and text that looks like one is none.
        Mark::Number(text) => match text.parse::<i64>() {
            Ok(number) => query.bind(number),
            Err(_) => query.bind(text.parse::<f64>().ok()?),
        },
        Mark::Plain(text) | Mark::Text(text) => query.bind(text.clone()),
        Mark::Bytes(digits) => query.bind(bytes_of(digits)?),
    })
}

#[async_trait]
impl Reader for SqliteReader {
    async fn describe(&mut self, origin: &Origin) -> Result<Answer, ConnectorError> {
        let sql = match origin {
            Origin::Table(name) => format!("SELECT * FROM {}", name.quoted(named)),
            Origin::Query(query) => query.clone(),
        };
        // What is temporary stands in no file.
        self.rows(format!("DROP VIEW IF EXISTS temp.{VIEW}"))
            .await?;
        self.rows(format!("CREATE TEMP VIEW {VIEW} AS {sql}"))
            .await?;
        // Only now it is looked at what the statement names.
        self.rows(format!("SELECT * FROM temp.{VIEW} LIMIT 0"))
            .await?;
        let described = match origin {
            Origin::Table(name) => &name.table,
            Origin::Query(_) => VIEW,
        };
        let sql =
            "SELECT name, type, \"notnull\", pk FROM pragma_table_xinfo(?1) WHERE hidden <> 1";
        let rows = sqlx::query(sql)
            .bind(described)
            .fetch_all(&mut self.connection)
            .await;
        let mut answer = Answer::default();
        let mut key = Vec::new();
        self.columns.clear();
        for row in rows.map_err(refused)? {
            let (name, declared): (String, String) = (
                row.try_get(0).map_err(refused)?,
                row.try_get(1).map_err(refused)?,
            );
            let is_required: bool = row.try_get(2).map_err(refused)?;
            let place: i64 = row.try_get(3).map_err(refused)?;
            let mut column = Column::new(name.clone(), kind_of(&declared));
            // A key may be NULL in SQLite, unless it is the row's own number.
            let is_number = place > 0 && declared.eq_ignore_ascii_case("INTEGER");
            column.nullable = !(is_required || is_number);
            if column.kind == ColumnKind::Integer {
                column.size = Some(64);
            }
            self.columns.push(column);
            if place > 0 {
                key.push((place, name));
            }
        }
        key.sort();
        answer.key = key.into_iter().map(|(_, name)| name).collect();
        if let Origin::Table(name) = origin {
            answer.table = name.table.clone().into();
        }
        self.look_into_rows().await?;
        answer.columns.clone_from(&self.columns);
        Ok(answer)
    }

    fn named(&self, name: &str) -> String {
        named(name)
    }

    /// A column keeps anything, and compares it as its own type has it where that is possible.
    fn is_typed(&self) -> bool {
        false
    }

    fn place(&self, number: usize, _column: &Column) -> String {
        format!("?{number}")
    }

    async fn read(&mut self, select: &Select, rows: &mut Rows) -> Result<(), ConnectorError> {
        self.refuse_another().await?;
        let query = sqlx::query(confined(select.sql.clone())?);
        let mut values = select.values.iter().enumerate();
        let bind = |query, (at, value): (usize, &Mark)| {
            bound(query, value).ok_or_else(|| value.damaged(&format!("?{}", at + 1)))
        };
        let query = values.try_fold(query, bind)?;
        let mut found = query.fetch(&mut self.connection);
        while let Some(row) = found.try_next().await.map_err(refused)? {
            for (at, column) in self.columns.iter().enumerate() {
                let value = Kept::of(&row, at).or_else(|error| {
                    match row.try_get_unchecked::<&[u8], _>(at) {
                        Ok(bytes) if rows.mark_invalid(column) => {
                            Ok(Kept::Text(crate::unreadable::escaped(bytes)))
                        }
                        _ => Err(error),
                    }
                });
                let value = value.map_err(|error| {
                    let message = format!("a value of the column `{}` is no text", column.name);
                    ConnectorError::new(ErrorKind::Auth, message)
                        .with_source(error)
                        .with_mend("leave the column out with a `query`, or CAST it to BLOB there")
                })?;
                match value.mark() {
                    None => rows.null(),
                    Some(mark) => rows.value(
                        || mark,
                        |out| {
                            value.write(column, out);
                            false
                        },
                    ),
                }
            }
            rows.end();
        }
        Ok(())
    }

    async fn peek(&mut self, select: &Select, _: &Column) -> Result<Option<Mark>, ConnectorError> {
        self.refuse_another().await?;
        let rows = self.rows(select.sql.clone()).await?;
        let value = rows.first().map(|row| Kept::of(row, 0)).transpose();
        Ok(value.map_err(refused)?.and_then(|value| value.mark()))
    }

    /// One writes at a time, and has its numbers only then.
    async fn writers(&mut self) -> Result<Option<Vec<String>>, ConnectorError> {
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
        datasets.map_err(refused)
    }
}
