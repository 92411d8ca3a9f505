//! Refuses the tables whose definition would silently change what is written to them.

use hermod_sdk::{CaptureMethod, Message, RowSchema, SourceSystem};

use super::{
    error::TableError,
    syntax::{identifier, list, split_list},
    table::{TargetTable, captured_schema},
};

/// The actions of a TTL rule that keep the rows.
const KEEPING_ACTIONS: [&str; 3] = [" TO DISK ", " TO VOLUME ", " RECOMPRESS "];

/// I12: refuses a table that would merge different rows, or keep several versions of one.
pub(super) fn check_layout(
    table: &TargetTable,
    message: &Message,
    is_document: bool,
) -> Result<(), TableError> {
    let engine = table.engine_name();
    let order = table.sorting_key.join(", ");

    let problem = match captured_schema(message).filter(|_| !is_document) {
        _ if is_document && table.column("data").is_none() => "has no column `data`. Set `mapping` to `auto`".to_owned(),
        _ if !table.merges_rows() => return Ok(()),
        Some(schema) if !table.has_key_of(schema) => {
            let key = list(schema.key().map(|column| column.name.to_string()));
            let source = if key.is_empty() { "no key".to_owned() } else { format!("the key `({key})`") };
            format!("is a `{engine}` that identifies rows by `ORDER BY ({order})`, but the source has {source}")
        }
        Some(_) if table.versioning.is_none() => {
            "must be a `ReplacingMergeTree(version, deleted)` with a `UInt128` and a `UInt8` column to follow changes".to_owned()
        }
        Some(schema) if table.changing_sort_column(schema).is_some() && !can_send_old_rows(schema) => {
            format!(
                "has `ORDER BY ({order})`, but the source sends no old rows with which to follow a change of \
                 those columns. Sort the table by the source's key alone"
            )
        }
        None if order.is_empty() => format!("is a `{engine}` with an empty `ORDER BY`, which merges all rows"),
        None if table.versioning.is_some() && !table.has_row_id() && table.key.len() < table.sorting_key.len() => {
            format!("has `ORDER BY ({order})`, but a key must consist of plain columns")
        }
        _ => return check_ttl(table),
    };
    Err(TableError::Unsuitable {
        reason: format!("table `{}` {problem}", table.name),
    })
}

/// Whether a change then has its old row depends on the settings of the source's table.
fn can_send_old_rows(schema: &RowSchema) -> bool {
    schema.origin().is_some_and(|origin| {
        origin.capture != CaptureMethod::Read && origin.system != SourceSystem::Mongodb
    })
}

/// I12: refuses a TTL that would undo deletes. A tombstone has zeros outside its key, so a rule
/// that reads another column would remove it at once, and leave the row that it hides.
pub(super) fn check_ttl(table: &TargetTable) -> Result<(), TableError> {
    let Some(versioning) = &table.versioning else {
        return Ok(());
    };
    let Some((_, clauses)) = table.engine.split_once(" TTL ") else {
        return Ok(());
    };

    let rules = clauses.split(" SETTINGS ").next().unwrap_or_default();
    let removes_tombstones = split_list(rules).into_iter().any(|rule| {
        !KEEPING_ACTIONS.iter().any(|action| rule.contains(action))
            && !spares_tombstones(rule, &versioning.deleted)
            && reads_beyond_key(rule, table)
    });
    if !removes_tombstones {
        return Ok(());
    }

    let reason = format!(
        "table `{}` has a TTL that would bring deleted rows back. Add `WHERE {} = 0` to it",
        table.name, versioning.deleted
    );
    Err(TableError::Unsuitable { reason })
}

fn spares_tombstones(rule: &str, deleted: &str) -> bool {
    let Some((_, condition)) = rule.split_once(" WHERE ") else {
        return false;
    };

    !condition.contains(" OR ")
        && !condition.contains("NOT (")
        && condition
            .replace(['(', ')', '`'], "")
            .split(" AND ")
            .any(|term| term.strip_suffix(" = 0").or(term.strip_prefix("NOT ")) == Some(deleted))
}

/// Returns whether an expression reads a column for which a tombstone has no value.
pub(super) fn reads_beyond_key(rule: &str, table: &TargetTable) -> bool {
    let words: Vec<_> = rule
        .split(|c: char| !c.is_alphanumeric() && c != '_')
        .collect();
    table
        .columns
        .iter()
        .map(|column| &column.name)
        .chain(&table.computed)
        .filter(|name| !table.sorting_key.contains(name))
        .any(|name| words.contains(&name.as_str()) || rule.contains(&identifier(name)))
}
