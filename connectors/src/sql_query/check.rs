//! Preflight checks, discovery and sampling.

use hermod_connectors_kit::finding::finding;
use hermod_connectors_sql::{
    name::SqlTableName,
    query::{
        reader::{SqlQueryOrigin, SqlResultDescription},
        rows::SqlRowEncoder,
        select::OrderedSelectBuilder,
    },
};
use hermod_sdk::{
    ColumnKind, ConnectorError, Dataset, FindingSeverity, Message, PreflightFinding, RowSchema,
};

use super::{
    SqlQueryConfig, SqlQueryPosition,
    poller::{SqlQueryPoller, null_sort_key},
    watermark::NO_TRANSACTION_INFO,
};

/// Reports problems with the configuration, and describes how the source would read.
pub(super) async fn check(
    config: &SqlQueryConfig,
) -> Result<Vec<PreflightFinding>, ConnectorError> {
    // An unreachable server is an error rather than a finding.
    drop(config.connect().await?);
    let mut poller = match SqlQueryPoller::open(config, SqlQueryPosition::default()).await {
        Ok(poller) => poller,
        Err(error) => return Ok(vec![finding(FindingSeverity::Fault, &error)]),
    };
    let order = poller.order.clone();
    let names = order.names(&poller.description);
    let mut findings = vec![PreflightFinding::new(
        FindingSeverity::Note,
        format!("rows are ordered by `{}`", names.join("`, `")),
    )];
    for index in &order.columns {
        if poller.description.columns[*index].nullable {
            let select = poller.select_builder().null_probe(*index);
            if poller.first_value(&select).await?.is_some() {
                let error = null_sort_key(&poller.description.columns[*index].name);
                findings.push(finding(FindingSeverity::Fault, &error));
            }
        }
    }
    if !order.is_incremental {
        let text = "every poll reads all rows. Set `incremental_column` to an incrementing column to read only new ones";
        if !config.once {
            findings.push(PreflightFinding::new(FindingSeverity::Note, text));
        }
        return Ok(findings);
    }
    let column = &poller.description.columns[order.columns[0]];
    if column.kind == ColumnKind::Text && !column.native.is_empty() {
        let text = format!(
            "`{}` is a text column, which sorts lexicographically: `10` comes before `9`",
            column.name
        );
        findings.push(
            PreflightFinding::new(FindingSeverity::Warning, text)
                .with_remedy("CAST it in a `query`, unless all values have the same length"),
        );
    }
    if poller.reader.open_transactions().await?.is_none() {
        let hint = poller.reader.open_transactions_hint();
        findings.push(
            PreflightFinding::new(FindingSeverity::Warning, NO_TRANSACTION_INFO).with_remedy(hint),
        );
    }
    Ok(findings)
}

/// Lists the tables and views visible to the account.
pub(super) async fn discover(config: &SqlQueryConfig) -> Result<Vec<Dataset>, ConnectorError> {
    let mut reader = config.connect().await?;
    let mut datasets = reader.tables().await?;
    for dataset in &mut datasets {
        match reader.describe(&origin(dataset)).await {
            Ok(description) => {
                dataset.shape = Some(RowSchema::new(with_key_flags(description).columns));
            }
            // For example, a view whose table has been dropped.
            Err(error) => dataset
                .findings
                .push(finding(FindingSeverity::Fault, &error)),
        }
    }
    Ok(datasets)
}

fn with_key_flags(mut description: SqlResultDescription) -> SqlResultDescription {
    for column in &mut description.columns {
        column.key = description.key.iter().any(|name| column.name == **name);
        column.ignores_case &= column.key;
    }
    description
}

fn origin(dataset: &Dataset) -> SqlQueryOrigin {
    let schema = Some(dataset.schema.to_string()).filter(|schema| !schema.is_empty());
    SqlQueryOrigin::Table(SqlTableName {
        schema,
        table: dataset.name.to_string(),
    })
}

/// Reads a few arbitrary rows from a table.
pub(super) async fn sample(
    config: &SqlQueryConfig,
    dataset: &Dataset,
    messages: usize,
) -> Result<Vec<Message>, ConnectorError> {
    let (origin, mut reader) = (origin(dataset), config.connect().await?);
    let description = reader.describe(&origin).await?;
    let column_index = |name: &String| {
        let mut columns = description.columns.iter();
        columns.position(|column| column.name == **name)
    };
    let key: Vec<usize> = description.key.iter().filter_map(column_index).collect();
    let mut rows = SqlRowEncoder::new(&description, key.clone(), key, true);
    let select = OrderedSelectBuilder {
        reader: &*reader,
        origin: &origin,
        columns: &description.columns,
        order: &[],
    }
    .sample(messages);
    reader.read(&select, &mut rows).await?;
    let (fetched, _) = rows.take();
    Ok(fetched.into_iter().map(|row| row.message).collect())
}
