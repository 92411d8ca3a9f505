//! Connects to both sides and lists the source's tables, without changing anything.

use std::{collections::BTreeSet, os::unix::fs::MetadataExt as _};

use hermod_engine::WorkflowPlan;
use hermod_host::error::CommandError;
use hermod_sdk::{
    ConnectorError, ErrorKind, FindingSeverity, Message, Payload, ReadLimit, ReadOutcome,
    SourceContext, Text,
};
use serde_json::json;

use super::{
    document::{self, source_of, standalone_source},
    endpoint::{CopyEndpoint, CopySide},
    error::{ConnectorResult, details, failed, refused},
    observer::CopyEvent,
    request::CopyRequest,
    target,
    url::{DatabaseUrl, ServerKind},
};

/// Tests the connection to one side, and prompts for a password if it needs one.
pub(crate) async fn log_in(request: &mut CopyRequest, side: CopySide) -> Result<(), CommandError> {
    loop {
        let plan = document::plan(request, "copy", false)?;
        let (result, endpoint) = match side {
            CopySide::From => (source_of(&plan).0.probe().await, &mut request.from),
            CopySide::To => (plan.sinks[0].factory.probe().await, &mut request.to),
        };
        let Err(error) = result else {
            return Ok(());
        };

        let failure = failed(format!("cannot use `{endpoint}`: {}", error.report()));
        let url = match endpoint {
            CopyEndpoint::Server(url) if error.is_denied() && !url.has_password() => url,
            _ => return Err(failure),
        };
        let Some(password) = request.observer.ask_password(&url.to_string())? else {
            let variable = side.password_variable();
            return Err(failure.with_hint(format!("if the user has a password, set `{variable}`")));
        };
        url.set_password(password.reveal());
    }
}

/// Refuses to copy something onto itself, which with `--replace` would delete the source (I11).
pub(crate) async fn ensure_distinct(
    request: &CopyRequest,
    cx: &SourceContext,
) -> Result<(), CommandError> {
    let mut is_same = request.from.identity() == request.to.identity();
    if let (CopyEndpoint::Sqlite(from), CopyEndpoint::Sqlite(to)) = (&request.from, &request.to)
        && let (Ok(from), Ok(to)) = (from.metadata(), to.metadata())
    {
        // A hard link or a bind mount has another path.
        is_same |= from.dev() == to.dev() && from.ino() == to.ino();
    }
    if let (CopyEndpoint::Server(from), CopyEndpoint::Server(to)) = (&request.from, &request.to)
        && from.kind == to.kind
        && (request.arguments.replace || request.is_migration())
    {
        let source = instance_of(from, &request.arguments.from_option, cx).await?;
        is_same |= source == instance_of(to, &request.arguments.to_option, cx).await?;
    }

    if is_same {
        return Err(refused(
            "FROM and TO seem to be the same database or file",
            "name another target. If it is another one, empty it yourself instead of using `--replace`",
        ));
    }
    Ok(())
}

/// Identifies a database by what its server says, because a server can have many addresses.
async fn instance_of(
    url: &DatabaseUrl,
    options: &[String],
    cx: &SourceContext,
) -> Result<Vec<u8>, CommandError> {
    let instance = match url.kind {
        ServerKind::Postgres => {
            "concat(extract(epoch FROM pg_postmaster_start_time()), current_database())"
        }
        ServerKind::Mysql => "concat(@@hostname, @@port, @@datadir, database())",
        // The name is all there is to go by.
        ServerKind::Mongodb | ServerKind::ClickHouse => return Ok(url.database().into_bytes()),
    };
    let config = json!({
        "connection_string": url.reveal(),
        "query": format!("SELECT 1 AS id, {instance} AS name"),
        "table": "instance",
        "key": ["id"],
        "once": true,
    });
    let config = document::with_options(config, &document::login_options(options))?;

    let read = async {
        let mut source = standalone_source("sql_query", &config)?
            .open(None, cx.clone())
            .await?;
        let outcome = source
            .read(ReadLimit {
                messages: 1,
                bytes: 1 << 20,
            })
            .await?;
        source.close().await?;
        match outcome {
            ReadOutcome::Batch(batch) => Ok(batch
                .messages
                .iter()
                .flat_map(|row| row.payload.bytes())
                .collect()),
            ReadOutcome::End => Err(ConnectorError::new(
                ErrorKind::Invalid,
                "the query returned no row",
            )),
        }
    };
    read.await
        .map_err(|error| failed(format!("cannot identify `{url}`: {}", error.report())))
}

/// Fails with the prerequisites that the source's server does not meet.
pub(crate) async fn check_source(plan: &WorkflowPlan) -> Result<(), CommandError> {
    let mut findings = source_of(plan).0.check().await.at_source()?;
    findings.retain(|finding| finding.weight == FindingSeverity::Fault);
    if findings.is_empty() {
        return Ok(());
    }

    let faults = findings.into_iter().map(|finding| match finding.mend {
        Some(remedy) => format!("{}. To fix it: {remedy}", finding.text),
        None => finding.text,
    });
    Err(failed("the source is not ready to be copied").with_details(details(faults)))
}

/// Fails if a PostgreSQL target has triggers or foreign keys that its user must skip but may not. The
/// sink would notice a key only after it had copied one of its two tables.
pub(crate) async fn check_target(
    request: &CopyRequest,
    plan: &WorkflowPlan,
    tables: &[Message],
) -> Result<(), CommandError> {
    if request.from.server_kind().is_some()
        && request.to.server_kind() == Some(ServerKind::Postgres)
    {
        admit(plan, tables).await.at_target()?;
    }
    Ok(())
}

/// Lets the target's foreign keys and triggers act on the rows of a SQLite file if they cannot be
/// bypassed. That source emits each table after those that it references.
pub(crate) async fn choose_apply_mode(
    request: &mut CopyRequest,
    plan: &WorkflowPlan,
    tables: &[Message],
) -> Result<(), CommandError> {
    let mut options = request.arguments.to_option.iter();
    if !matches!(request.from, CopyEndpoint::Sqlite(_))
        || options.any(|option| option.starts_with("apply_as="))
    {
        return Ok(());
    }

    match admit(plan, tables).await {
        Err(error) if error.kind() == ErrorKind::ACTION_REQUIRED && !error.is_denied() => {
            request.report(CopyEvent::TriggersNotBypassed);
            request.applies_as_client = true;
            Ok(())
        }
        result => result.at_target(),
    }
}

async fn admit(plan: &WorkflowPlan, tables: &[Message]) -> Result<(), ConnectorError> {
    target::claim_store(plan).await?.admit(tables).await
}

/// Returns, for each source table, a message that a sink routes like the table's rows.
pub(crate) async fn source_tables(
    request: &CopyRequest,
    plan: &WorkflowPlan,
) -> Result<Vec<Message>, CommandError> {
    let message = |table: Text| Message::new("table", Payload::absent()).with_table(table);
    let (source, cx) = source_of(plan);
    if !request.from.is_database() {
        let report = source.open(None, cx).await.at_source()?.report();
        return Ok(report
            .tables
            .into_iter()
            .map(|table| message(table.name))
            .collect());
    }

    let catalog = source.table_source(&cx).ok_or_else(|| no_tables(request))?;
    let datasets = match catalog.tables().await {
        // The file has just been read, so only the selection can be at fault.
        Err(error)
            if matches!(request.from, CopyEndpoint::Sqlite(_))
                && error.kind() == ErrorKind::ACTION_REQUIRED =>
        {
            return Err(refused(error.report(), "check `--tables`"));
        }
        result => result.at_source()?,
    };

    let mut tables = Vec::new();
    for dataset in datasets {
        let mut table = message(dataset.name);
        match &request.from {
            CopyEndpoint::Server(url) if url.kind == ServerKind::Postgres => {
                table.database = url.database().into();
                table.schema = dataset.schema;
            }
            _ => table.database = dataset.schema,
        }
        tables.push(table);
    }
    if tables.is_empty() {
        return Err(no_tables(request));
    }
    Ok(tables)
}

/// Ensures that each source table has a target of its own.
pub(crate) fn name_targets(
    request: &mut CopyRequest,
    tables: &[Message],
) -> Result<(), CommandError> {
    let name = request.target_name.as_deref();
    let has_one_target =
        !request.to.takes_tables() || name.is_some_and(|name| !name.contains("{table}"));
    if has_one_target && tables.len() > 1 {
        let message = format!(
            "the source has {} tables, but the target holds one",
            tables.len()
        );
        let names = tables
            .iter()
            .map(|table| table.qualified_table().to_string());
        return Err(refused(message, "select one with `--tables`").with_details(details(names)));
    }
    if !request.to.is_database() {
        return Ok(());
    }

    let names: BTreeSet<_> = tables.iter().map(|table| &*table.table).collect();
    let has_schemas = |side: &CopyEndpoint| side.server_kind() == Some(ServerKind::Postgres);
    let qualifier = if has_schemas(&request.from) {
        "{schema}"
    } else {
        "{database}"
    };
    let is_qualified = match name {
        Some(name) => name.contains(qualifier),
        None => has_schemas(&request.from) && has_schemas(&request.to),
    };
    if names.len() < tables.len() && !is_qualified {
        let name = name
            .unwrap_or("{table}")
            .replace("{table}", &format!("{qualifier}_{{table}}"));
        request.report(CopyEvent::TargetsQualified {
            template: name.clone(),
        });
        request.target_name = Some(name);
    }
    Ok(())
}

pub(crate) fn no_tables(request: &CopyRequest) -> CommandError {
    refused(
        format!("`{}` has no table to copy", request.from),
        "check the database's name, `--tables` and the user's privileges",
    )
}
