//! Names the constraints, views and other objects that a workflow's copy of a database leaves out.

use std::{collections::HashSet, sync::Arc, time::Duration};

use async_trait::async_trait;
use hermod_connectors_kit::{registry::SqlSystem, session::SqlSession};
use hermod_engine::{Workflow, WorkflowRunState, internal::apply_connection};
use hermod_migration::{
    DatabaseEngine, DatabaseSchema, SchemaSession, StatementError, TextRows, copy_omissions,
    read_schema,
};
use hermod_model::document::{BundleRef, ConnectorRef};
use serde_json::{Map, Value};

use super::report::WorkerReporter;
use crate::{context::PlatformContext, documents::catalog};

/// How many objects the status names (I9). The log has ten times as many.
const SHOWN_MAX: usize = 20;

const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// How the options start that say how to connect. A source and a sink have them in common.
const CONNECTION_OPTIONS: [&str; 11] = [
    "connection_string",
    "host",
    "port",
    "user",
    "password",
    "dbname",
    "path",
    "identity",
    "proxy",
    "ssl",
    "tls",
];

/// Reads the schemas once the workflow knows its tables. `bundle` has its secrets decrypted.
pub(super) fn report(
    context: &PlatformContext,
    reporter: &Arc<WorkerReporter>,
    workflow: &Workflow,
    bundle: &Value,
) {
    let plan = workflow.plan();
    let Some(source) = SqlDatabase::find(bundle, "sources", &plan.source.id) else {
        return;
    };
    let targets: Vec<SqlDatabase> = plan
        .written()
        .filter_map(|sink| SqlDatabase::find(bundle, "sinks", &sink.id))
        .collect();
    if targets.is_empty() {
        return;
    }

    let reporter = reporter.clone();
    let workflow = workflow.clone();
    context.tasks.spawn("schema omissions", async move {
        let listed = tokio::select! {
            listed = Box::pin(list(&workflow, &source, &targets)) => listed,
            _ = workflow.ended() => return,
        };
        let mut omissions = listed.unwrap_or_else(|error| {
            tracing::info!(workflow = %workflow.id(), "cannot list what the copy leaves out: {error:#}");
            vec!["constraints, views and triggers, which could not be listed".to_owned()]
        });

        for objects in omissions.chunks(SHOWN_MAX).take(10) {
            tracing::info!(workflow = %workflow.id(), "not copied: {}", objects.join("; "));
        }
        let others = omissions.split_off(SHOWN_MAX.min(omissions.len())).len();
        omissions.extend((others > 0).then(|| format!("{others} more objects")));
        reporter.set_omissions(workflow.id(), omissions);
    });
}

async fn list(
    workflow: &Workflow,
    source: &SqlDatabase,
    targets: &[SqlDatabase],
) -> anyhow::Result<Vec<String>> {
    while workflow.state() != WorkflowRunState::Running || workflow.table_summary().count == 0 {
        tokio::time::sleep(POLL_INTERVAL).await;
    }

    let mut schema = source.read_schema().await?;
    let names: HashSet<String> = workflow
        .tables()
        .into_iter()
        .map(|table| table.name)
        .collect();
    // Only PostgreSQL's catalog qualifies its tables.
    let unqualified: HashSet<&str> = names
        .iter()
        .filter_map(|name| Some(name.split_once('.')?.1))
        .collect();
    schema.select(|table| {
        names.contains(&table.to_string())
            || (table.schema.is_empty() && unqualified.contains(table.name.as_str()))
    });

    let mut seen = HashSet::new();
    let mut omissions = Vec::new();
    for target in targets {
        let existing = if target.renames_tables {
            None
        } else {
            target.read_schema().await.ok()
        };
        let objects = copy_omissions(&schema, target.engine, existing.as_ref());
        omissions.extend(
            objects
                .iter()
                .map(ToString::to_string)
                .filter(|object| seen.insert(object.clone())),
        );
    }
    if !source.copies_definitions {
        omissions.insert(
            0,
            "all indexes and defaults, because the source does not have the option `copy`"
                .to_owned(),
        );
    }
    Ok(omissions)
}

struct SqlDatabase {
    engine: DatabaseEngine,
    options: Map<String, Value>,
    /// Whether a source has the option `copy`.
    copies_definitions: bool,
    /// Whether a sink gives its copies other names, so that tables of the same name say nothing about them.
    renames_tables: bool,
}

impl SqlDatabase {
    fn find(bundle: &Value, section: &str, id: &str) -> Option<Self> {
        let connector = ConnectorRef::from(ConnectorRef::find(bundle[section].as_array()?, id)?);
        let engine = match connector.kind() {
            "postgres" | "postgres_cdc" => DatabaseEngine::Postgres,
            "mysql" | "mysql_cdc" => DatabaseEngine::Mysql,
            "sqlite" => DatabaseEngine::Sqlite,
            _ => return None,
        };

        let mut resolved = connector.members()?.clone();
        if let Some(connection) = connector
            .connection()
            .and_then(|id| BundleRef::from(bundle).connection(id))
        {
            let roles = catalog::option_roles(&resolved);
            apply_connection(&mut resolved, &roles, connection).ok()?;
        }

        let mut options = ConnectorRef::from(&resolved).config().as_object()?.clone();
        let copies_definitions = options
            .get("copy")
            .and_then(Value::as_array)
            .is_some_and(|parts| !parts.is_empty());
        let renames_tables = options
            .get("table")
            .is_some_and(|table| table != "{table}" && table != "{schema}.{table}");
        options.retain(|key, _| {
            CONNECTION_OPTIONS
                .iter()
                .any(|start| key.starts_with(start))
        });
        Some(Self {
            engine,
            options,
            copies_definitions,
            renames_tables,
        })
    }

    async fn read_schema(&self) -> anyhow::Result<DatabaseSchema> {
        let options = Value::Object(self.options.clone());
        let system = match self.engine {
            DatabaseEngine::Postgres => SqlSystem::Postgres,
            DatabaseEngine::Mysql => SqlSystem::Mysql,
            DatabaseEngine::Sqlite => SqlSystem::Sqlite,
        };
        let session = catalog::installed()
            .open_catalog(system, options)
            .await
            .map_err(anyhow::Error::from_boxed)?;
        Ok(read_schema(&mut CatalogReader(session), self.engine).await?)
    }
}

struct CatalogReader(Box<dyn SqlSession>);

#[async_trait]
impl SchemaSession for CatalogReader {
    async fn run(&mut self, sql: &str) -> Result<TextRows, StatementError> {
        self.0.run(sql).await.map_err(|error| StatementError {
            message: error.to_string(),
            code: None,
        })
    }
}
