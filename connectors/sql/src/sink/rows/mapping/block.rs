//! Decides whether a table takes blocks as they are.

use hermod_connectors_kit::value::Domain;
use hermod_sdk::{Column, ColumnKind, SinkRecord};

use super::SqlTableMapping;
use crate::sink::{
    model::{block::SqlBlockLoad, table::SqlTableColumn},
    schema::widening::covers,
};

impl SqlTableMapping {
    /// Returns the load of some blocks, unless a value would have to be dropped, checked or converted.
    pub(crate) fn block_load<'a>(&'a self, records: &'a [SinkRecord]) -> Option<SqlBlockLoad<'a>> {
        let sources = records.first()?.message.row()?.shape().columns();
        if sources.is_empty() || self.table.has_narrowed_key {
            return None;
        }

        let columns = self
            .fields
            .iter()
            .zip(sources)
            .map(|(field, source)| {
                field
                    .column
                    .filter(|index| agrees(&self.table.columns[*index], source))
            })
            .collect::<Option<_>>()?;
        Some(SqlBlockLoad {
            table: &self.table,
            columns,
            as_replica: self.is_replica,
            blocks: records
                .iter()
                .map(|record| record.message.block())
                .collect::<Option<_>>()?,
        })
    }
}

/// I12: returns whether a column reads the source's own text form of every value without rounding or
/// trimming it.
fn agrees(column: &SqlTableColumn, source: &Column) -> bool {
    let target = &column.spec;
    let becomes_text =
        source.kind == ColumnKind::Other && target.kind == ColumnKind::Text && !source.list;
    let is_related = target.list == source.list && (target.kind == source.kind || becomes_text);
    target.native == source.native
        || (is_related && covers(target, source) && !has_hidden_limit(&column.domain, target))
}

/// Returns whether a column changes values that its kind and size would allow.
fn has_hidden_limit(domain: &Domain, target: &Column) -> bool {
    match domain {
        Domain::List { element, .. } => has_hidden_limit(&element.domain, target),
        Domain::Text(text) => text.length != target.size || text.trims_spaces,
        Domain::Decimal {
            digits: Some((_, ..0)),
            ..
        }
        | Domain::Bytes {
            is_padded: true, ..
        }
        | Domain::Money { .. }
        | Domain::Interval { .. } => true,
        _ => false,
    }
}
