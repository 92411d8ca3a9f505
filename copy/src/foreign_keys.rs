//! Checks the target's foreign keys after a load that has bypassed them (I12).

use hermod_engine::WorkflowPlan;
use hermod_host::{console::progress::count, error::CommandError};
use hermod_sdk::{Message, internal::BrokenForeignKey};

use super::{
    error::{ConnectorResult, details, failed},
    target,
};

/// Fails if a foreign key from or to the target of one of `tables` is violated.
pub(crate) async fn check(plan: &WorkflowPlan, tables: &[Message]) -> Result<(), CommandError> {
    let mut store = target::claim_store(plan).await.at_target()?;
    let broken = store.broken_foreign_keys(tables).await.at_target()?;
    if broken.is_empty() {
        return Ok(());
    }

    Err(failed("the rows are copied, but some violate the target's foreign keys")
        .with_details(details(broken.iter().map(describe)))
        .with_hint(
            "copy the referenced tables too, or correct the source and copy again with `--replace`. \
             Otherwise drop the foreign keys and run the command again",
        ))
}

fn describe(key: &BrokenForeignKey) -> String {
    let name = key
        .name
        .as_ref()
        .map_or_else(String::new, |name| format!(" `{name}`"));
    format!(
        "foreign key{name} of `{}` (`{}`): {} without a parent in `{}`",
        key.table,
        key.columns.join("`, `"),
        count(key.rows, "row"),
        key.parent
    )
}
