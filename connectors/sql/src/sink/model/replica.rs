//! Whether captured changes are applied as by a replica or as by any other client.
//!
//! The source has already checked its foreign keys and run its triggers, and their effects are
//! captured too. A target with the same schema must not repeat them (I12).

use hermod_connectors_kit::finding::finding;
use hermod_sdk::{ConnectorError, ErrorKind, FindingSeverity, PreflightFinding};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::config::SqlWriteSettings;
use crate::name::SqlTableName;

/// Maximum number of tables that one message names.
const LISTED_TABLES_MAX: usize = 10;

/// How rows that come from a database are applied.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum SqlApplyMode {
    /// Accept rows in any order, whatever foreign keys connect them. Refuse a table with triggers.
    Replica,
    /// Like `replica`, but let triggers fire.
    ReplicaWithTriggers,
    /// Check foreign keys and fire triggers, as for any other client.
    Client,
}

/// Formats a list of bounded length.
pub fn list_tables(tables: &[SqlTableName]) -> String {
    let mut names: Vec<_> = tables
        .iter()
        .take(LISTED_TABLES_MAX)
        .map(|name| format!("`{name}`"))
        .collect();
    if tables.len() > LISTED_TABLES_MAX {
        names.push(format!("and {} more", tables.len() - LISTED_TABLES_MAX));
    }
    names.join(", ")
}

/// Returns the error for tables with triggers in a database that cannot skip them.
pub fn triggers_error(tables: &[SqlTableName]) -> ConnectorError {
    let message = format!(
        "the sink does not copy rows into {}, where triggers would fire and could make the copy \
         differ from its source",
        list_tables(tables)
    );
    ConnectorError::new(ErrorKind::ACTION_REQUIRED, message).with_remedy(
        "drop the triggers until the cutover, or set `apply_as: replica_with_triggers` to let them fire",
    )
}

/// Returns the warning for tables with triggers or foreign keys in a sink without `apply_as`.
pub(crate) fn unset_mode_warning(tables: &[SqlTableName]) -> String {
    format!(
        "the triggers and foreign keys of {} act on copied rows, so the copy may stall or differ \
         from its source. Set `apply_as: replica`, or `apply_as: client` if this is intended",
        list_tables(tables)
    )
}

/// Returns the warning for the triggers that a replica skips, if there are any.
pub fn skipped_triggers_warning(table: &SqlTableName, triggers: &[String]) -> Option<String> {
    (!triggers.is_empty()).then(|| {
        format!(
            "rows copied into `{table}` do not fire its trigger or rule `{}`, because `apply_as` is \
             `replica`, the default. If they should, run `ALTER TABLE … ENABLE ALWAYS TRIGGER …` \
             or set `apply_as: client`. If not, set `warn_skipped_triggers: false`",
            triggers.join("`, `")
        )
    })
}

/// Returns the preflight finding about a target's tables that have triggers or foreign keys.
/// `refusal` returns the error with which a replica refuses them, if it does.
pub fn check_apply_mode(
    settings: &SqlWriteSettings,
    mut tables: Vec<SqlTableName>,
    refusal: impl FnOnce(&[SqlTableName]) -> Option<ConnectorError>,
) -> Option<PreflightFinding> {
    tables.retain(|name| settings.route.may_name(name));
    if tables.is_empty() || !settings.copies_tables() {
        return None;
    }

    // A fixed table often gets events, to which `apply_as` does not apply.
    let severity = if settings.route.is_fixed() {
        FindingSeverity::Warning
    } else {
        FindingSeverity::Fault
    };
    match settings.apply_as {
        None => Some(PreflightFinding::new(
            FindingSeverity::Warning,
            unset_mode_warning(&tables),
        )),
        Some(SqlApplyMode::Replica) => Some(finding(severity, &refusal(&tables)?)),
        Some(SqlApplyMode::ReplicaWithTriggers | SqlApplyMode::Client) => None,
    }
}
