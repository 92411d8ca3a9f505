//! Finds the records of a batch that can be written in one transaction, and their tables.

use hermod_sdk::{ConnectorError, Message, RecordOutcome, SinkRecord, SinkWriteResult};

use crate::sink::{
    backend::store::SqlSinkConnection,
    tables::{catalog::ResolvedTableMapping, target::TableManager},
};

/// Returns whether two messages are rows with the same source table and schema.
pub(super) fn has_same_mapping(one: &Message, other: &Message) -> bool {
    let schema_id = |message: &Message| message.row().map(|row| row.shape().id());
    one.table_event().is_none()
        && other.table_event().is_none()
        && schema_id(one) == schema_id(other)
        && one.has_same_table(other)
        && one.metadata.source() == other.metadata.source()
}

/// Resolves the tables of the records that can be written in one transaction. These include at least
/// the ones with the first sequence number.
pub(super) async fn resolve_tables<S: SqlSinkConnection>(
    mut tables: TableManager<'_, S>,
    records: &[SinkRecord],
) -> Result<Vec<ResolvedTableMapping>, ConnectorError> {
    loop {
        let version = tables.catalog.version;
        let mut mappings: Vec<ResolvedTableMapping> = Vec::with_capacity(records.len());
        for (index, record) in records.iter().enumerate() {
            if index > 0 && has_same_mapping(&records[index - 1].message, &record.message) {
                mappings.push(mappings[index - 1].clone());
                continue;
            }
            if record.message.table_event().is_some()
                && tables.catalog.deferred_events.contains(&record.seq)
            {
                mappings.push(Ok(None));
                continue;
            }

            let is_first = record.seq == records[0].seq;
            let Some(mapping) = tables.resolve(&record.message, is_first).await? else {
                // Records that share a sequence number are never split.
                mappings.truncate(records.partition_point(|other| other.seq < record.seq));
                break;
            };
            mappings.push(mapping);
        }
        if tables.catalog.version == version {
            tables.record_origins().await?;
            return Ok(mappings);
        }
    }
}

/// I13: also rejects the records that directly follow a rejected one and have no usable table, so
/// that they do not cost a transaction each.
pub(super) fn reject_following(result: &mut SinkWriteResult, mappings: &[ResolvedTableMapping]) {
    let SinkWriteResult::Each(outcomes) = result else {
        return;
    };
    let pairs = outcomes.iter_mut().zip(mappings);
    let rest = pairs.skip_while(|(outcome, _)| !matches!(outcome, RecordOutcome::Rejected { .. }));
    for (outcome, mapping) in rest.skip(1) {
        let Err(reason) = mapping else { break };
        *outcome = RecordOutcome::Rejected {
            reason: reason.clone(),
        };
    }
}
