//! Finds out whether a source and a sink use the same database, and which tables.

use hermod_connectors_sql::{
    feedback::{CapturedTables, WrittenTables},
    filter::TableFilter,
    name::TableNameTemplate,
};
use hermod_sdk::{
    ConnectorError,
    internal::{InputPattern, Located, SinkOutput},
};
use tokio_postgres::SimpleQueryMessage;

use crate::{
    client::connect_read_only, config::address::PgConnectSettings, error::connector_error,
};

const STATEMENT_TIMEOUT_MS: u64 = 30_000;

/// Any user may read the server's start time, which has microseconds. Unlike the system identifier, it
/// differs in a restored copy. A restart changes it, so the address is compared too.
const IDENTIFY: &str = "SELECT extract(epoch FROM pg_postmaster_start_time()) || ' ' || current_database(), \
     COALESCE(current_schema(), 'public'), current_database(), \
     (SELECT json_agg(pubname) FROM pg_publication WHERE puballtables)";

struct PgDatabaseInfo {
    identity: Vec<String>,
    default_schema: String,
    /// The publications that include every table.
    whole_publications: Vec<String>,
}

/// Locates the tables that a source captures through a wildcard, or through a publication of all
/// tables.
pub(crate) async fn input(
    settings: &PgConnectSettings,
    filter: TableFilter,
    publication: Option<&str>,
) -> Result<Located<dyn InputPattern>, ConnectorError> {
    let database = identify(settings).await?;
    let has_pattern = !filter.included.is_empty()
        || database
            .whole_publications
            .iter()
            .any(|name| Some(name.as_str()) == publication);
    let tables = CapturedTables(move |schema: &str, table: &str| {
        let is_named = filter
            .included
            .iter()
            .any(|entry| !entry.has_wildcard() && entry.matches(schema, table));
        has_pattern && !is_named && filter.matches(schema, table)
    });
    Ok(Located {
        server: database.identity,
        datasets: Box::new(tables),
    })
}

pub(crate) async fn output(
    settings: &PgConnectSettings,
    route: TableNameTemplate,
) -> Result<Located<dyn SinkOutput>, ConnectorError> {
    let database = identify(settings).await?;
    Ok(Located {
        server: database.identity,
        datasets: Box::new(WrittenTables {
            route,
            default_schema: database.default_schema,
        }),
    })
}

async fn identify(settings: &PgConnectSettings) -> Result<PgDatabaseInfo, ConnectorError> {
    let (client, _connection) = connect_read_only(settings, STATEMENT_TIMEOUT_MS).await?;
    let response = client
        .simple_query(IDENTIFY)
        .await
        .map_err(connector_error)?;
    let row = response.iter().find_map(|message| match message {
        SimpleQueryMessage::Row(row) => Some(row),
        _ => None,
    });
    let column = |index: usize| row.and_then(|row| row.get(index)).unwrap_or_default();

    // A pooler may choose the server by the user's name.
    let user = settings.options.get_user().unwrap_or_default();
    let addresses = settings
        .servers
        .iter()
        .map(|server| format!("{user}@{}/{}", server.display_name(), column(2)));
    Ok(PgDatabaseInfo {
        identity: addresses.chain([column(0).to_owned()]).collect(),
        default_schema: column(1).to_owned(),
        whole_publications: serde_json::from_str(column(3)).unwrap_or_default(),
    })
}
