//! Keeps row security from swallowing a write (I12).
//!
//! A policy that forbids an insert causes an error, but one that forbids an update or a delete only hides the
//! row from it. Those statements therefore come with a query that must find a row for each of theirs.

use hermod_connectors_sql::sink::{
    step::{SqlStatementKind, SqlWriteStep},
    table::{RowVisibility, SqlTargetTable},
};
use tokio_postgres::{Error, Row};

use super::statement::{action, join_condition, own_rows, unnest_sql};

/// Queries the tables whose row security applies to this user.
///
/// The user sees all that it writes if each policy for writing has one for reading with the same condition,
/// and each restriction of reading applies to writing too.
pub(super) const POLICIES: &str = "\
    , policy AS (SELECT polrelid AS oid, polcmd::text AS command, polpermissive AS permits, \
        pg_get_expr(polqual, polrelid) AS finds, pg_get_expr(COALESCE(polwithcheck, polqual), polrelid) AS writes \
        FROM pg_policy WHERE polrelid = ANY (ARRAY(SELECT oid FROM wanted)) \
        AND EXISTS (SELECT FROM unnest(polroles) role WHERE CASE WHEN role = 0 THEN true ELSE pg_has_role(role, 'USAGE') END)) \
    SELECT t.oid, NOT EXISTS (SELECT FROM policy p WHERE p.oid = t.oid AND CASE \
        WHEN permits THEN command IN ('*', 'a', 'w') AND NOT EXISTS (SELECT FROM policy r WHERE r.oid = t.oid \
            AND r.permits AND r.command IN ('*', 'r') AND r.finds IN ('true', p.writes)) \
        ELSE command = 'r' OR (command = '*' AND finds <> writes) END) AS sees_own_rows, \
    ARRAY(SELECT name FROM (VALUES ('r', 'SELECT'), ('w', 'UPDATE'), ('d', 'DELETE')) c (letter, name) WHERE NOT EXISTS \
        (SELECT FROM policy p WHERE p.oid = t.oid AND permits AND command IN ('*', letter))) AS without_policy \
    FROM wanted t WHERE row_security_active(t.oid)";

/// Adds a row of [`POLICIES`] to its table.
pub(super) fn add_policies(row: &Row, table: &mut SqlTargetTable) -> Result<(), Error> {
    table.row_security = Some(if row.try_get("sees_own_rows")? {
        RowVisibility::All
    } else {
        RowVisibility::Unknown
    });
    table.commands_without_policy = row.try_get("without_policy")?;
    Ok(())
}

/// The queries around a step's statements. Each must have as many results as the step has rows.
#[derive(Default)]
pub(super) struct PolicyChecks {
    pub(super) before: Option<String>,
    pub(super) after: Option<String>,
}

impl PolicyChecks {
    pub(super) fn of(step: &SqlWriteStep<'_>) -> Self {
        let Some(visibility) = step.table.row_security else {
            return Self::default();
        };
        let has_key = step
            .table
            .key
            .iter()
            .all(|index| step.columns.contains(index));
        if step.table.key.is_empty() || !has_key {
            return Self::default();
        }

        let row = format!(
            "SELECT FROM {} t WHERE {}",
            own_rows(step),
            join_condition(step)
        );
        let each = |condition: String| {
            Some(format!(
                "SELECT FROM {} WHERE {condition}",
                unnest_sql(step)
            ))
        };
        // A locking read finds only the rows that the policies for updates allow.
        let is_updatable = format!("EXISTS ({row} FOR NO KEY UPDATE)");
        match (action(step), visibility) {
            (SqlStatementKind::Delete, _) => Self {
                before: each(format!("EXISTS ({row})"))
                    .filter(|_| visibility == RowVisibility::Unknown),
                after: each(format!("NOT EXISTS ({row})")),
            },
            (SqlStatementKind::Update | SqlStatementKind::CloseVersion, RowVisibility::Unknown) => {
                Self {
                    before: each(is_updatable),
                    after: None,
                }
            }
            (
                SqlStatementKind::Update
                | SqlStatementKind::Patch
                | SqlStatementKind::AddVersion
                | SqlStatementKind::CloseVersion,
                _,
            ) => Self {
                before: each(format!("NOT EXISTS ({row}) OR {is_updatable}")),
                after: None,
            },
            _ => Self::default(),
        }
    }
}
