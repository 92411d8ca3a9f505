//! Opens the database file. An existing file is inspected before it is modified, and a missing one
//! is created.

use std::{
    collections::{BTreeMap, btree_map::Entry},
    fs::{self, File, OpenOptions},
    io,
    os::unix::fs::{FileExt, MetadataExt, OpenOptionsExt},
    path::{Path, PathBuf},
    sync::{Mutex, PoisonError},
    time::Duration,
};

use rand::RngExt;
use sqlx::{Connection, SqliteConnection, SqlitePool, sqlite::SqlitePoolOptions};

use super::{
    READ_POOL_SIZE, SqliteStoreOptions, connect_options, error, file::SqliteFileLocation, rows,
};
use crate::database::DatabaseHead;

/// Application ID that marks the file as a Hermod store: `HMDS`. SQLite stores it in the file
/// header. Source: <https://www.sqlite.org/fileformat.html>
const APPLICATION_ID: u32 = 0x484d_4453;

/// Version of the table schema, stored as SQLite's `user_version`.
const FORMAT_VERSION: u32 = 1;

const SCHEMA: &str = include_str!("schema.sql");

/// An error opening a SQLite store.
#[derive(Debug, thiserror::Error)]
pub enum SqliteOpenError {
    /// The connection string is invalid.
    #[error(
        "`{text}` is not a valid SQLite path; expected a file path, optionally prefixed with `sqlite:`"
    )]
    Address {
        /// The connection string.
        text: String,
    },
    /// The busy timeout is invalid.
    #[error("invalid busy timeout `{text}`; expected 1 to 600000 milliseconds")]
    BusyTimeout {
        /// The invalid value.
        text: String,
    },
    /// The store does not exist, and creation was not requested.
    #[error("there is no store at `{path}`")]
    Missing {
        /// Path of the database file.
        path: PathBuf,
    },
    /// The file is not a Hermod store and was left untouched.
    #[error("`{path}` is not a Hermod store")]
    Foreign {
        /// Path of the database file.
        path: PathBuf,
    },
    /// The store was written by a newer version and was left untouched.
    #[error(
        "`{path}` has format version {found}, but this release supports only up to {known}. Upgrade Hermod"
    )]
    Newer {
        /// Path of the database file.
        path: PathBuf,
        /// The store's format version.
        found: u32,
        /// The newest supported format version.
        known: u32,
    },
    /// The file is corrupt and was left untouched.
    #[error("`{path}` is corrupt: {reason}")]
    Damaged {
        /// Path of the database file.
        path: PathBuf,
        /// The problem that SQLite reported.
        reason: String,
    },
    /// Another process held the lock for too long.
    #[error("`{path}` is locked by another process")]
    Busy {
        /// Path of the database file.
        path: PathBuf,
    },
    /// The file cannot be accessed.
    #[error("cannot open `{path}`: {source}")]
    Io {
        /// Path of the database file.
        path: PathBuf,
        /// The underlying error.
        source: io::Error,
    },
    /// SQLite cannot open the file.
    #[error("cannot open `{path}`: {source}")]
    Database {
        /// Path of the database file.
        path: PathBuf,
        /// The underlying error.
        source: Box<dyn std::error::Error + Send + Sync>,
    },
}

/// The result of opening a SQLite store.
pub(super) struct OpenedSqliteDatabase {
    pub(super) id: String,
    pub(super) created: bool,
    pub(super) file: SqliteFileLocation,
    pub(super) head: DatabaseHead,
    /// The write connection.
    pub(super) connection: SqliteConnection,
    /// The connection that polls for changes.
    pub(super) poller: SqliteConnection,
    pub(super) readers: SqlitePool,
}

pub(super) async fn open(
    options: &SqliteStoreOptions,
) -> Result<OpenedSqliteDatabase, SqliteOpenError> {
    let path = options.path.clone();
    let create = options.create;
    let inspected = tokio::task::spawn_blocking(move || inspect_file(&path, create)).await;
    let is_empty = inspected.map_err(|error| SqliteOpenError::Io {
        path: options.path.clone(),
        source: error.into(),
    })??;
    match connect(options, is_empty).await {
        Ok(opened) => opened,
        Err(error) => Err(to_open_error(&options.path, error)),
    }
}

/// Converts a SQLite error that occurred while opening the file.
fn to_open_error(path: &Path, error: sqlx::Error) -> SqliteOpenError {
    let path = path.to_owned();
    if error::is_busy(&error) {
        SqliteOpenError::Busy { path }
    } else if error::is_corrupt(&error) {
        let reason = error.to_string();
        SqliteOpenError::Damaged { path, reason }
    } else {
        let source = Box::new(error);
        SqliteOpenError::Database { path, source }
    }
}

/// Inspects the file without modifying it, creates an empty one if requested, and returns whether
/// it is empty.
///
/// Opening it with SQLite would already create sidecar files. The header can be read from the main
/// file, because the application ID and format version are written before WAL mode is enabled.
fn inspect_file(path: &Path, create: bool) -> Result<bool, SqliteOpenError> {
    let io_error = |source| SqliteOpenError::Io {
        path: path.to_owned(),
        source,
    };
    let mut header = [0; 100];
    let bytes_read = match read_header(path, &mut header) {
        Ok(bytes_read) => bytes_read,
        Err(error) if error.kind() == io::ErrorKind::NotFound && create => {
            create_empty_file(path).map_err(io_error)?;
            0
        }
        Err(error) if error.kind() == io::ErrorKind::NotFound => {
            let path = path.to_owned();
            return Err(SqliteOpenError::Missing { path });
        }
        Err(error) => return Err(io_error(error)),
    };
    if bytes_read == 0 {
        return if create {
            Ok(true)
        } else {
            let path = path.to_owned();
            Err(SqliteOpenError::Missing { path })
        };
    }
    let u32_at = |offset: usize| {
        let bytes = &header[offset..offset + 4];
        bytes
            .iter()
            .fold(0, |value, byte| value << 8 | u32::from(*byte))
    };
    if bytes_read < header.len()
        || !header.starts_with(b"SQLite format 3\0")
        || u32_at(68) != APPLICATION_ID
    {
        let path = path.to_owned();
        return Err(SqliteOpenError::Foreign { path });
    }
    check_format_version(path, u32_at(60))?;
    Ok(false)
}

/// Reads the start of a file and keeps the file open for the lifetime of the process.
///
/// Closing it would release all of this process's locks on the file, including those of another
/// store on the same file. The last process to close the database would then delete the WAL.
/// Source: SQLite, "How To Corrupt An SQLite Database File", section 2.2.
fn read_header(path: &Path, buffer: &mut [u8]) -> io::Result<usize> {
    static OPEN_FILES: Mutex<BTreeMap<(u64, u64), File>> = Mutex::new(BTreeMap::new());
    let metadata = fs::metadata(path)?;
    let mut open_files = OPEN_FILES.lock().unwrap_or_else(PoisonError::into_inner);
    let file = match open_files.entry((metadata.dev(), metadata.ino())) {
        Entry::Occupied(entry) => entry.into_mut(),
        Entry::Vacant(vacant) => vacant.insert(File::open(path)?),
    };
    let mut bytes_read = 0;
    while bytes_read < buffer.len() {
        match file.read_at(&mut buffer[bytes_read..], bytes_read as u64)? {
            0 => break,
            count => bytes_read += count,
        }
    }
    Ok(bytes_read)
}

/// Creates an empty file that only its owner can access. SQLite gives its sidecar files the same
/// mode.
fn create_empty_file(path: &Path) -> io::Result<()> {
    let created = OpenOptions::new()
        .write(true)
        .create_new(true)
        .mode(0o600)
        .open(path);
    match created {
        Ok(file) => file.sync_all()?,
        // Another process won the race.
        Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {}
        Err(error) => return Err(error),
    }
    let directory = path
        .parent()
        .filter(|parent| !parent.as_os_str().is_empty());
    File::open(directory.unwrap_or(Path::new(".")))?.sync_all()
}

fn check_format_version(path: &Path, format_version: u32) -> Result<(), SqliteOpenError> {
    if format_version > FORMAT_VERSION {
        return Err(SqliteOpenError::Newer {
            path: path.to_owned(),
            found: format_version,
            known: FORMAT_VERSION,
        });
    }
    Ok(())
}

async fn connect(
    options: &SqliteStoreOptions,
    is_empty: bool,
) -> sqlx::Result<Result<OpenedSqliteDatabase, SqliteOpenError>> {
    let path = &options.path;
    let write_options = connect_options(path, options.busy_timeout);
    let mut connection = SqliteConnection::connect_with(&write_options).await?;
    // The process that created the file may have been killed midway, in which case SQLite rolls
    // back its writes.
    let application_id: u32 = sqlx::query_scalar("PRAGMA application_id")
        .fetch_one(&mut connection)
        .await?;
    if application_id == 0 && !options.create {
        return Ok(Err(SqliteOpenError::Missing { path: path.clone() }));
    }
    let mut created = false;
    if is_empty || application_id == 0 {
        match create_schema(&mut connection).await? {
            Some(created_here) => created = created_here,
            None => return Ok(Err(SqliteOpenError::Foreign { path: path.clone() })),
        }
    }
    let format: u32 = sqlx::query_scalar("PRAGMA user_version")
        .fetch_one(&mut connection)
        .await?;
    if let Err(error) = check_format_version(path, format) {
        return Ok(Err(error));
    }
    // I6: detect and report corruption now, not when a row is needed.
    let check: String = sqlx::query_scalar("PRAGMA quick_check(1)")
        .fetch_one(&mut connection)
        .await?;
    if check != "ok" {
        return Ok(Err(SqliteOpenError::Damaged {
            path: path.clone(),
            reason: check,
        }));
    }
    enable_wal_mode(&mut connection, options.busy_timeout).await?;
    let head = rows::read_head(&mut connection).await?;
    let id = sqlx::query_scalar("SELECT store FROM meta")
        .fetch_one(&mut connection)
        .await?;
    // From here on, the writer does its own waiting, so that it can time out individual calls.
    sqlx::query("PRAGMA busy_timeout = 0")
        .execute(&mut connection)
        .await?;
    let read_options = write_options.pragma("query_only", "ON");
    let poller = SqliteConnection::connect_with(&read_options).await?;
    let readers = SqlitePoolOptions::new()
        .max_connections(READ_POOL_SIZE)
        .acquire_timeout(options.busy_timeout)
        .test_before_acquire(false)
        .idle_timeout(None)
        .max_lifetime(None)
        .connect_with(read_options)
        .await?;
    let file = match SqliteFileLocation::from_path(path) {
        Ok(file) => file,
        Err(source) => {
            let path = path.clone();
            return Ok(Err(SqliteOpenError::Io { path, source }));
        }
    };
    Ok(Ok(OpenedSqliteDatabase {
        id,
        created,
        file,
        head,
        connection,
        poller,
        readers,
    }))
}

/// Creates the tables in an empty file. Returns whether this process created them, or `None` if the
/// file has become a different database.
async fn create_schema(connection: &mut SqliteConnection) -> sqlx::Result<Option<bool>> {
    let mut transaction = connection.begin_with("BEGIN IMMEDIATE").await?;
    let application_id: u32 = sqlx::query_scalar("PRAGMA application_id")
        .fetch_one(&mut *transaction)
        .await?;
    let tables: i64 = sqlx::query_scalar("SELECT count(*) FROM sqlite_schema")
        .fetch_one(&mut *transaction)
        .await?;
    // Two processes may start on an empty file at once; the second finds the tables that the first
    // created.
    if application_id == APPLICATION_ID {
        transaction.rollback().await?;
        return Ok(Some(false));
    }
    if application_id != 0 || tables != 0 {
        transaction.rollback().await?;
        return Ok(None);
    }
    sqlx::raw_sql(SCHEMA).execute(&mut *transaction).await?;
    sqlx::query("INSERT INTO meta VALUES (1, ?1, 0, 0, 0, 0, 0, 0, 0)")
        .bind(format!("{:032x}", rand::rng().random::<u128>()))
        .execute(&mut *transaction)
        .await?;
    let pragmas = sqlx::AssertSqlSafe(format!(
        "PRAGMA application_id = {APPLICATION_ID}; PRAGMA user_version = {FORMAT_VERSION}"
    ));
    sqlx::raw_sql(pragmas).execute(&mut *transaction).await?;
    transaction.commit().await?;
    Ok(Some(true))
}

/// Enables WAL mode, which is persistent. The switch briefly needs exclusive access to the file.
async fn enable_wal_mode(
    connection: &mut SqliteConnection,
    busy_timeout: Duration,
) -> sqlx::Result<()> {
    let deadline = tokio::time::Instant::now() + busy_timeout;
    loop {
        let mode = sqlx::query_scalar::<_, String>("PRAGMA journal_mode = WAL")
            .fetch_one(&mut *connection)
            .await;
        match mode {
            Ok(mode) if mode == "wal" => break,
            Ok(mode) => {
                let message = format!(
                    "the file system does not support SQLite's WAL mode (the journal mode is `{mode}`)"
                );
                return Err(sqlx::Error::Configuration(message.into()));
            }
            Err(error) if error::is_busy(&error) && tokio::time::Instant::now() < deadline => {
                tokio::time::sleep(Duration::from_millis(10)).await;
            }
            Err(error) => return Err(error),
        }
    }
    // Shrink the WAL again after a large transaction has grown it.
    sqlx::query("PRAGMA journal_size_limit = 67108864")
        .execute(connection)
        .await?;
    Ok(())
}
