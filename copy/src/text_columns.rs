//! Chooses how the fields of a file are read whose existing column is text.

use hermod_connectors::internal::{exchange::columns_with_empty_strings, sqlite_session};
use hermod_host::error::CommandError;
use hermod_sdk::ColumnKind;

use super::{
    document::file_source_config,
    endpoint::{CopyEndpoint, FileLayout},
    error::{ConnectorResult, failed},
    request::CopyRequest,
    target::FileFit,
    url::ServerKind,
};

/// Returns the names for the source's `not_null_columns`, unless the user has said what a blank cell is.
///
/// I12: a column is not loosened for a cell that it can hold as an empty string.
pub(crate) fn not_null(request: &CopyRequest, fit: &FileFit) -> Result<Vec<String>, CommandError> {
    let is_decided = request.arguments.from_option.iter().any(|option| {
        matches!(
            option.split_once('='),
            Some(("null_if_empty" | "not_null_columns", _))
        )
    });
    let has_cells = request.from.layout() == Some(FileLayout::Cells);
    if is_decided || !has_cells || !file_source_config(request)?.infer_types {
        return Ok(Vec::new());
    }
    Ok(fit.not_null_fields.clone())
}

/// Returns the names to add to the source's `text_columns`.
pub(crate) async fn choose(
    request: &CopyRequest,
    fit: FileFit,
) -> Result<Vec<String>, CommandError> {
    let server = request.to.server_kind();
    let mut fields = fit.text_fields;
    if fields.is_empty() {
        return Ok(Vec::new());
    }

    // In SQLite, `TEXT` is also the type of dates and decimals.
    if request.from.layout() == Some(FileLayout::Cells) {
        fields.retain(|_| server.is_some());
    } else {
        // Hermod itself creates nullable text columns for the types that a database lacks.
        let is_strict = is_strict_sqlite(request, &fit.table).await?;
        let lacks_type = |kind: ColumnKind| {
            is_strict || (server == Some(ServerKind::ClickHouse) && kind == ColumnKind::Time)
        };
        fields.retain(|field| !(field.allows_null && lacks_type(field.kind)));

        // I12: in JSON an empty string is a value, which only text keeps.
        let config = file_source_config(request)?;
        let mut names = Vec::new();
        if config.infer_types && !fields.is_empty() {
            names = columns_with_empty_strings(&config).await.at_source()?;
        }
        fields.retain(|field| names.contains(&field.name));
    }
    Ok(fields.into_iter().map(|field| field.name).collect())
}

/// Returns whether the target is a `STRICT` table of SQLite, as those are that Hermod creates.
async fn is_strict_sqlite(request: &CopyRequest, table: &str) -> Result<bool, CommandError> {
    let CopyEndpoint::Sqlite(path) = &request.to else {
        return Ok(false);
    };

    let query = format!(
        "SELECT 1 FROM pragma_table_list('{}') WHERE strict",
        table.replace('\'', "''")
    );
    let mut session = sqlite_session::open(path).await.at_target()?;
    Ok(!session.run(&query).await.map_err(failed)?.is_empty())
}
