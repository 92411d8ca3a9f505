//! What a copy keeps between runs: a data directory of its own, with a record of its latest attempt.

use std::{
    fs, io,
    path::{Path, PathBuf},
};

use hermod_host::{
    data_dir::{DataDir, file_failure, write_line},
    error::CommandError,
};
use hermod_migration::{CreatedDefinitions, ObjectRemark};
use serde::{Deserialize, Serialize};
use serde_json::json;

const RECORD_FILE: &str = "copy.json";

/// Returns the directory that holds the directories of the user's copies.
pub fn default_data_dir() -> PathBuf {
    let absolute = |name| {
        std::env::var_os(name)
            .map(PathBuf::from)
            .filter(|path| path.is_absolute())
    };
    absolute("XDG_STATE_HOME")
        .or_else(|| {
            Some(
                absolute("HOME")
                    .filter(|home| home.is_dir())?
                    .join(".local/state"),
            )
        })
        .map_or_else(|| ".hermod".into(), |state| state.join("hermod"))
}

/// One attempt at a copy, which may take several runs.
#[derive(Clone, Default, Serialize, Deserialize)]
#[expect(clippy::struct_excessive_bools, reason = "a stored format")]
pub(crate) struct CopyRecord {
    /// Each attempt is a new workflow, or a SQL target would skip what an earlier one committed.
    pub(crate) workflow: String,
    pub(crate) input_version: u64,
    pub(crate) follows: bool,
    pub(crate) target_name: Option<String>,
    #[serde(default)]
    pub(crate) text_columns: Vec<String>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) not_null_columns: Vec<String>,
    /// Whether that table existed before.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) has_target_table: bool,
    /// Whether the attempt has a claim on each table that it has written. Version 0.3.0 had none.
    #[serde(default)]
    pub(crate) has_claims: bool,
    /// Whether a SQLite source is read as a whole. Version 0.3.0 had one position per table.
    #[serde(default)]
    pub(crate) has_single_source: bool,
    /// Number of rows that the target had before `--append`.
    pub(crate) rows_before: u64,
    /// Whether a file's rows can overwrite each other in the target.
    pub(crate) has_target_key: bool,
    pub(crate) is_complete: bool,
    /// Whether a migration has run all its statements.
    #[serde(default)]
    pub(crate) has_schema: bool,
    /// The objects that the target of a migration has refused, but can do without.
    #[serde(default)]
    pub(crate) refused: Vec<ObjectRemark>,
    /// What a migration has created. Versions before 0.5.0 did not record that.
    #[serde(default)]
    pub(crate) created: Option<CreatedDefinitions>,
}

/// The locked directory of one copy.
pub(crate) struct CopyState {
    pub(crate) directory: DataDir,
}

impl CopyState {
    pub(crate) fn lock(path: &Path) -> Result<Self, CommandError> {
        Ok(Self {
            directory: DataDir::create(path)?,
        })
    }

    pub(crate) fn read(&self) -> Result<Option<CopyRecord>, CommandError> {
        let path = self.directory.path().join(RECORD_FILE);
        match fs::read(&path).and_then(|bytes| Ok(serde_json::from_slice(&bytes)?)) {
            Ok(record) => Ok(Some(record)),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            Err(error) => Err(file_failure(&path, &error)),
        }
    }

    /// # Durability
    /// The record is on disk when this returns.
    pub(crate) fn write(&self, record: &CopyRecord) -> Result<(), CommandError> {
        let directory = self.directory.path();
        write_line(directory, RECORD_FILE, &json!(record).to_string())
            .map_err(|error| file_failure(directory, &error))
    }

    /// Deletes the buffer, the position and the dead letters.
    pub(crate) fn discard_log(&self) -> Result<(), CommandError> {
        remove(&self.directory.log())
    }

    /// Forgets the latest attempt. The record goes first, so that nothing resumes without its log.
    pub(crate) fn clear(&self) -> Result<(), CommandError> {
        remove(&self.directory.path().join(RECORD_FILE))?;
        self.discard_log()
    }
}

/// Deletes a file or a directory, if it exists.
pub(crate) fn remove(path: &Path) -> Result<(), CommandError> {
    let removed = if path.is_dir() {
        fs::remove_dir_all(path)
    } else {
        fs::remove_file(path)
    };
    match removed {
        Err(error) if error.kind() != io::ErrorKind::NotFound => Err(file_failure(path, &error)),
        _ => Ok(()),
    }
}
