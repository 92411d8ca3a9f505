//! Reads both sides, and chooses how the target gets its schema.

use hermod_host::error::CommandError;
use hermod_migration::{
    DatabaseEngine, DatabaseSchema, MigrationPlan, PgDump, TableName, TranslationOptions,
    plan_data_only, plan_mysql, translate,
};
use hermod_sdk::Message;

use super::{SchemaRequest, arguments};
use crate::{
    catalog::{self, CatalogSession, engine_of, planning_error},
    endpoint::{CopyEndpoint, CopySide},
    error::refused,
    request::CopyRequest,
};

/// Plans the schema of `tables`. `checks_values` is for a plan that precedes the load.
pub(super) async fn plan_source(
    request: &CopyRequest,
    tables: &[Message],
    checks_values: bool,
) -> Result<MigrationPlan, CommandError> {
    let options = schema_request(request);
    let engine = engine_of(&request.from);
    let database = match &request.from {
        CopyEndpoint::Server(url) => url.database(),
        _ => String::new(),
    };
    if engine == Some(DatabaseEngine::Mysql)
        && tables
            .iter()
            .any(|table| !table.database.eq_ignore_ascii_case(&database))
    {
        return Err(refused(
            format!("`--tables` selects tables outside `{database}`"),
            "migrate one database at a time",
        ));
    }

    let mut from = CatalogSession::open(request, CopySide::From).await?;
    let mut source = from.read_schema().await?;
    let mut selected = catalog::names_of(tables);
    if request.arguments.tables.is_empty() || engine == Some(DatabaseEngine::Mysql) {
        selected.extend(source.foreign_tables().cloned());
    }
    source.select(|table| selected.contains(table));

    let mut to = CatalogSession::open(request, CopySide::To).await?;
    let target = to.read_schema().await?;

    let target_of = |table: &str| arguments::target_of(request, &database, table);
    match (engine, engine_of(&request.to)) {
        (Some(DatabaseEngine::Postgres), _) if options.flags.data_only => {
            Ok(plan_data_only(&source, &target, &TableName::clone))
        }
        _ if options.flags.data_only => Ok(plan_data_only(&source, &target, &|table| {
            target_of(&table.name)
        })),
        (Some(DatabaseEngine::Postgres), _) => {
            // A pool may be too small for more sessions than the following steps need.
            drop(from);
            dump(request, CopySide::From, source, &target).await
        }
        (_, Some(DatabaseEngine::Mysql)) => {
            plan_mysql(&mut from, source, &mut to, &target, options.flags.grants)
                .await
                .map_err(planning_error)
        }
        _ => {
            let options = TranslationOptions {
                casts: &options.casts,
                replaces_values: arguments::replaces_values(request),
                checks_values,
                ignores_case: options.flags.ignore_case,
                folds_names: options.flags.lowercase,
                target_of: &target_of,
            };
            translate((&mut from, &source), (&mut to, &target), &options)
                .await
                .map_err(planning_error)
        }
    }
}

/// Returns the plan that would recreate the target's part of `plan` within its engine.
pub(super) async fn plan_target(
    request: &CopyRequest,
    plan: &MigrationPlan,
    target: &DatabaseSchema,
) -> Result<MigrationPlan, CommandError> {
    let mut migrated = target.clone();
    migrated.select(|table| plan.has_table(table));
    if engine_of(&request.to) == Some(DatabaseEngine::Postgres) {
        return dump(request, CopySide::To, migrated, target).await;
    }

    let mut reader = CatalogSession::open(request, CopySide::To).await?;
    let mut prober = CatalogSession::open(request, CopySide::To).await?;
    plan_mysql(&mut reader, migrated, &mut prober, target, false)
        .await
        .map_err(planning_error)
}

async fn dump(
    request: &CopyRequest,
    side: CopySide,
    schema: DatabaseSchema,
    target: &DatabaseSchema,
) -> Result<MigrationPlan, CommandError> {
    let options = schema_request(request);
    let program = PgDump::find(options.pg_dump.as_deref(), &schema).await;
    let login = catalog::libpq_login(request, side).await?;

    program
        .map_err(planning_error)?
        .plan(
            &login,
            schema,
            target,
            options.flags.grants || matches!(side, CopySide::To),
        )
        .await
        .map_err(planning_error)
}

fn schema_request(request: &CopyRequest) -> &SchemaRequest {
    request
        .schema
        .as_ref()
        .expect("only a migration plans a schema")
}
