//! The connection test and table discovery. Neither writes anything.

use hermod_connectors_kit::offset::OFFSET_TABLE;
use hermod_sdk::{ConnectorError, Dataset, FindingSeverity, Message, PreflightFinding};

use super::{
    client::ClickHouseClient,
    config::ClickHouseSinkConfig,
    data_type::DataType,
    definition::{DEDUPLICATION_SETTING, DURABILITY_SETTINGS},
    error::RequestError,
    layout::check_ttl,
    lost_parts::last_block,
    origins,
    syntax::{TableName, identifier, literal},
    table::TargetTable,
};

/// I9: how many tables are listed, and how many of them with their columns.
const TABLES_MAX: usize = 10_000;
const DESCRIBED_MAX: usize = 200;

const PRIVILEGES: &str = "SELECT, INSERT, CREATE TABLE, ALTER TABLE, DROP TABLE, TRUNCATE";

pub(super) async fn check_target(
    config: &ClickHouseSinkConfig,
) -> Result<Vec<PreflightFinding>, ConnectorError> {
    let client = ClickHouseClient::new(config)?;
    client.check_version().await?;

    let mut findings = check_database(&client, config).await?;
    if !config.route()?.is_fixed() {
        return Ok(findings);
    }

    let name = origins::render(config, &Message::new("", ""))?;
    match TargetTable::describe(&client, &name).await? {
        Some(table) => findings.extend(check_table(&table)),
        None if config.create_table => {}
        None => findings.push(PreflightFinding::new(
            FindingSeverity::Fault,
            format!("table `{name}` does not exist, and `create_table` is false"),
        )),
    }
    Ok(findings)
}

async fn check_database(
    client: &ClickHouseClient,
    config: &ClickHouseSinkConfig,
) -> Result<Vec<PreflightFinding>, RequestError> {
    let database = config.database_name();
    let sql = format!(
        "SELECT count(), toUInt8(getSetting('readonly')) FROM system.databases WHERE name = {}",
        literal(&database)
    );
    let [count, read_only] = client.row(&sql).await?;

    let mut findings = Vec::new();
    if read_only != "0" {
        findings.push(PreflightFinding::new(
            FindingSeverity::Fault,
            "the user's profile is read-only",
        ));
    }
    if count == "0" {
        findings.push(PreflightFinding::new(
            FindingSeverity::Note,
            format!("database `{database}` does not exist, and will be created"),
        ));
    }

    let user = identifier(config.username.as_deref().unwrap_or("default"));
    if last_block(client, &TableName::new(&database, OFFSET_TABLE))
        .await?
        .is_none()
    {
        let text =
            "the user cannot read `system.parts`, so a crash of the server can lose appended rows";
        findings.push(
            PreflightFinding::new(FindingSeverity::Warning, text)
                .with_remedy(format!("GRANT SELECT ON system.parts TO {user}")),
        );
    }

    let grant = format!("GRANT {PRIVILEGES} ON {}.*", identifier(&database));
    match client.row(&format!("CHECK {grant}")).await {
        Ok([is_granted]) if is_granted == "0" => {
            let text = format!(
                "the user lacks privileges to write, create or alter tables in database `{database}`"
            );
            findings.push(
                PreflightFinding::new(FindingSeverity::Warning, text)
                    .with_remedy(format!("{grant} TO {user}")),
            );
        }
        // Older servers do not have this statement.
        Ok(_) | Err(RequestError::Server { .. }) => {}
        Err(error) => return Err(error),
    }
    Ok(findings)
}

fn check_table(table: &TargetTable) -> Vec<PreflightFinding> {
    let warning = |text: &str| {
        PreflightFinding::new(
            FindingSeverity::Warning,
            format!("table `{}` {text}", table.name),
        )
    };
    let alter = |settings| {
        format!(
            "ALTER TABLE {} MODIFY SETTING {settings}",
            table.name.quoted()
        )
    };
    let engine = table.engine_name();

    let mut findings = Vec::new();
    if let Err(error) = check_ttl(table) {
        findings.push(PreflightFinding::new(
            FindingSeverity::Fault,
            error.to_string(),
        ));
    }
    if !engine.ends_with("MergeTree") {
        findings.push(warning(
            "is not a `MergeTree`, so rows may be repeated after a failure",
        ));
    } else if !engine.starts_with("Shared") && !table.engine.contains("fsync_after_insert = 1") {
        findings.push(
            warning("does not sync inserts, so a power failure can lose confirmed rows")
                .with_remedy(alter(DURABILITY_SETTINGS)),
        );
    }

    if table.versioning.is_none() && table.lacks_deduplication() {
        let text = "does not deduplicate inserts; the sink will enable that, which also drops identical inserts by other clients";
        findings.push(warning(text).with_remedy(alter(DEDUPLICATION_SETTING)));
    }
    if table.versioning.is_none() && table.merges_rows() {
        findings.push(warning(&format!(
            "merges rows that are equal in `ORDER BY ({})`, and cannot follow a database's changes",
            table.sorting_key.join(", ")
        )));
    }

    for column in table
        .columns
        .iter()
        .filter(|column| column.data_type == DataType::Unsupported)
    {
        findings.push(warning(&format!(
            "has column `{}` of type `{}`, which the sink cannot write",
            column.name, column.type_name
        )));
    }
    findings
}

pub(super) async fn list_tables(
    config: &ClickHouseSinkConfig,
) -> Result<Vec<Dataset>, ConnectorError> {
    let client = ClickHouseClient::new(config)?;
    client.check_version().await?;

    let database = config.database_name();
    let sql = format!(
        "SELECT name, total_rows, total_bytes FROM system.tables WHERE database = {} \
         AND name != '{OFFSET_TABLE}' AND NOT match(name, '^([.]inner|_hermod_)') \
         AND NOT match(engine, 'View|Dictionary') ORDER BY name LIMIT {TABLES_MAX}",
        literal(&database)
    );

    let mut datasets = Vec::new();
    for [name, rows, bytes] in client.rows(&sql).await? {
        let mut dataset = Dataset::new("table", database.as_str(), name.as_str());
        dataset.rows = rows.parse().ok();
        dataset.bytes = bytes.parse().ok();
        if datasets.len() < DESCRIBED_MAX
            && let Some(table) =
                TargetTable::describe(&client, &TableName::new(&database, name)).await?
        {
            dataset.shape = Some(table.row_schema());
            dataset.findings = check_table(&table);
        }
        datasets.push(dataset);
    }
    Ok(datasets)
}
