//! Configuration of the sink `sqlite`.

use std::path::PathBuf;

use hermod_sdk::{ColumnKind, ConnectorConfig, ConnectorError, ErrorKind, Format, Problems};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::sql::{
    SqlDelete, SqlHistory, SqlMapping, SqlNewColumn, history::check_history, name::Route,
    options::Rules,
};

/// Configuration of the sink `sqlite`.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct SqliteOptions {
    /// File of the database, on a disk of this machine.
    #[schemars(example = "/var/lib/shop/shop.db")]
    pub path: PathBuf,
    /// Table that is written. `{schema}` and `{table}` stand for those that a message comes from, so that each table has its own
    /// here.
    #[serde(default = "default_table")]
    #[schemars(example = "{schema}_{table}")]
    pub table: String,
    /// What of a message goes into its table: `auto` puts each field of the payload into the column of its name, `document`
    /// the message's id into the column `id` and the payload into `data`. By default `auto` where `table` has a `{place}`, else
    /// `document`.
    #[serde(default)]
    pub mapping: Option<SqlMapping>,
    /// What is written into the column `data` of a document: `payload` is the payload as it came, `json` is the whole message
    /// as one JSON object.
    #[serde(default)]
    pub format: Format,
    /// Whether a missing file and missing tables are created, by what the messages say of their columns, and the table
    /// `hermod_tokens`.
    #[serde(default = "default_create_table")]
    pub create_table: bool,
    /// What becomes of a column that a row has and its table has not: `add` gives it to the table, `ignore` leaves its values
    /// out, `refuse` waits until a person has added it.
    #[serde(default)]
    pub on_new_column: SqlNewColumn,
    /// What a delete does to its row: `delete`, `ignore`, or `mark`, which makes its column `_deleted` 1. Where it is not
    /// `delete`, a table that is emptied at the source stays as it is.
    #[serde(default)]
    pub on_delete: SqlDelete,
    /// Keeps what was beside what is: a change closes the version of its row that holds, and adds one that holds from then on; a delete
    /// only closes it. `{}` is enough, and gives each version the columns `valid_from` and `valid_to`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub history: Option<SqlHistory>,
    /// Longest time for writing one batch, in milliseconds; half of it may be spent waiting for other writers of the file.
    #[serde(default = "default_timeout_ms")]
    #[schemars(range(min = 100, max = 3_600_000), extend("x-advanced" = true, "x-unit" = "ms"))]
    pub timeout_ms: u64,
}

fn default_table() -> String {
    "{table}".to_owned()
}

fn default_create_table() -> bool {
    true
}

fn default_timeout_ms() -> u64 {
    60_000
}

impl SqliteOptions {
    /// Returns the defaults for a file: each table of the source has its own of the same name.
    pub fn new(path: impl Into<PathBuf>) -> Self {
        Self {
            path: path.into(),
            table: default_table(),
            mapping: None,
            format: Format::default(),
            create_table: default_create_table(),
            on_new_column: SqlNewColumn::default(),
            on_delete: SqlDelete::default(),
            history: None,
            timeout_ms: default_timeout_ms(),
        }
    }

    pub(super) fn rules(&self) -> Result<Rules, ConnectorError> {
        let route = Route::parse(&self.table);
        let route = route.map_err(|message| ConnectorError::new(ErrorKind::Internal, message))?;
        let by_default = SqlMapping::by_default(&route);
        Ok(Rules {
            route,
            mapping: self.mapping.unwrap_or(by_default),
            format: self.format,
            document: Rules::document(ColumnKind::Text, ""),
            creates: self.create_table,
            new_column: self.on_new_column,
            on_delete: self.on_delete,
            refuses_deletes: false,
            inserts: false,
            history: self.history.clone(),
        })
    }
}

impl ConnectorConfig for SqliteOptions {
    fn check(&self, problems: &mut Problems) {
        match Route::parse(&self.table) {
            Err(message) => problems.add("/table", message),
            Ok(route) if route.has_schema() => problems.add(
                "/table",
                "tables of a SQLite file stand in no schema; join the names with a line, as in `{schema}_{table}`",
            ),
            Ok(_) => {}
        }
        check_history(self.history.as_ref(), self.on_delete, problems);
        if self.path.as_os_str().is_empty() {
            problems.add("/path", "names no file");
        }
        if self
            .path
            .as_os_str()
            .as_encoded_bytes()
            .starts_with(b"file:")
        {
            problems.add("/path", "SQLite URIs are not supported; use a plain path");
        }
    }

    fn example() -> Value {
        json!({"path": "/var/lib/shop/shop.db"})
    }
}
