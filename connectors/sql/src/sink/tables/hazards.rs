//! Describes how an existing table treats rows in ways that its user may not expect (I12).
//!
//! Each can be intended, so it causes a warning rather than a rejection.

use hermod_sdk::{Column, ColumnKind, Message, SourceSystem};

use crate::sink::model::{
    config::SqlWriteSettings,
    table::{ColumnWritability, SqlTargetTable},
};

/// Returns the warnings about a table. `columns` are the source's, with the target's names.
pub(super) fn table_hazards(
    table: &SqlTargetTable,
    columns: &[Column],
    source: &Message,
    settings: &SqlWriteSettings,
) -> Vec<String> {
    let mut hazards: Vec<_> = columns
        .iter()
        .filter_map(|column| column_hazard(table, column, source))
        .collect();

    if !table.commands_without_policy.is_empty()
        && !settings.insert_only
        && source.is_from_database_server()
    {
        hazards.push(format!(
            "row security gives the sink no policy for {} on table `{}`, so changes that need one become \
             dead letters. Create the policies, or give the sink's user BYPASSRLS",
            table.commands_without_policy.join(" or "),
            table.name
        ));
    }
    if settings.is_replica() && source.is_from_database_server() {
        hazards.extend(table.deferrable_indexes.iter().map(|index| {
            format!(
                "the deferrable constraint `{index}` of table `{}` is not checked on a replica; \
                 unless the source has it too, make it NOT DEFERRABLE or set `apply_as: client`",
                table.name
            )
        }));
    }
    hazards
}

fn column_hazard(table: &SqlTargetTable, column: &Column, source: &Message) -> Option<String> {
    let target = &table.columns[table.position(&column.name)?];
    // MySQL also sends the values of its own generated columns.
    let is_discarded = target.writability == ColumnWritability::Never
        && source
            .origin()
            .is_some_and(|it| it.system != SourceSystem::Mysql);
    // MariaDB's `JSON` arrives as `longtext`, and is stored as documents.
    let is_text = column.kind == ColumnKind::Text
        && !column.list
        && !matches!(&*column.native, "" | "longtext");

    let consequence = if is_discarded {
        "is generated, so the source's values are discarded"
    } else if is_text && target.spec.kind == ColumnKind::Json {
        "stores the source's text as JSON strings. To store documents, parse it in a step"
    } else {
        return None;
    };
    Some(format!(
        "column `{}` of table `{}` {consequence}",
        column.name, table.name
    ))
}
