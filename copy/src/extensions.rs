//! Leaves out the tables that an extension has created and filled on both sides.
//!
//! Like `pg_dump`, a copy needs such a table only for the rows that the extension declares to be the
//! user's. If there are any, the source's rows are merged into the target's by their key.

use hermod_engine::WorkflowPlan;
use hermod_host::error::CommandError;
use hermod_sdk::{Message, internal::ExtensionTable};

use super::{
    document::source_of, error::ConnectorResult, observer::CopyEvent, request::CopyRequest, target,
    url::ServerKind,
};

/// Removes those tables from `tables`, and excludes them from the request.
pub(crate) async fn leave_out_tables(
    request: &mut CopyRequest,
    plan: &WorkflowPlan,
    tables: &mut Vec<Message>,
) -> Result<(), CommandError> {
    let (source, cx) = source_of(plan);
    let Some(catalog) = source.table_source(&cx) else {
        return Ok(());
    };
    if request.to.server_kind() != Some(ServerKind::Postgres) {
        return Ok(());
    }

    for table in catalog.extension_tables().await.at_source()? {
        let Some(index) = tables
            .iter()
            .position(|it| it.schema == table.schema && it.table == table.name)
        else {
            continue;
        };
        let target = target::open(plan, &tables[index], &[]).await.at_target()?;
        let (Some(_), Some(mut scan)) = (target.extension, target.scan) else {
            continue;
        };

        let is_wanted = table.has_user_rows || is_named(request, &table);
        let can_take_rows = !scan.description().key.is_empty()
            || target::count_up_to(&mut *scan, 1).await.at_target()? == 0;
        // A table that the user has named is refused like any other that has rows.
        if is_wanted && (can_take_rows || is_named(request, &table)) {
            continue;
        }

        let text = format!(
            "`{}.{}` is not copied, because it belongs to the extension `{}`",
            table.schema, table.name, table.extension
        );
        if is_wanted {
            tracing::warn!(
                "{text}; it has no key by which to add your own rows, so copy them yourself"
            );
        } else {
            request.report(CopyEvent::TableSkipped { reason: text });
        }
        request.exclude_table(&table.schema, &table.name);
        tables.remove(index);
    }
    Ok(())
}

fn is_named(request: &CopyRequest, table: &ExtensionTable) -> bool {
    let qualified = format!("{}.{}", table.schema, table.name);
    let mut entries = request.arguments.tables.iter();
    entries.any(|entry| *entry == table.name || *entry == qualified)
}
