//! Decodes the records of a batch into row changes.

use bytes::Bytes;
use hermod_connectors_kit::outcome::{RejectedSqlRecord, seq_group_start};
use hermod_sdk::SinkRecord;

use super::SqlSinkState;
use crate::sink::{
    rows::{
        change::SqlRowChange,
        mapping::{DecodeFindings, body::RowBody},
    },
    tables::{catalog::ResolvedTableMapping, evolution::TableNeed},
};

/// Returns the part of each record that holds its row.
pub(super) fn bodies(records: &[&SinkRecord], mappings: &[ResolvedTableMapping]) -> Vec<RowBody> {
    let body = |(record, mapping): (&&SinkRecord, &ResolvedTableMapping)| match mapping {
        Ok(Some(mapping)) => mapping.body(&record.message),
        _ => RowBody::Encoded(Bytes::new()),
    };
    records.iter().zip(mappings).map(body).collect()
}

/// Decodes records into changes, stopping before the sequence number of the first one that fails.
pub(super) fn decode_changes<'a>(
    unwritten: &[&'a SinkRecord],
    mappings: &'a [ResolvedTableMapping],
    bodies: &'a [RowBody],
    needs: &mut Vec<TableNeed>,
    state: &mut SqlSinkState,
) -> (Vec<Option<SqlRowChange<'a>>>, Option<RejectedSqlRecord>) {
    let mut changes = Vec::with_capacity(unwritten.len());
    let mut findings = DecodeFindings {
        needs: Vec::new(),
        dropped_fields: &mut state.dropped_fields,
        notices: &mut state.notices,
    };
    for (index, record) in unwritten.iter().enumerate() {
        let change = match &mappings[index] {
            Ok(Some(mapping)) => {
                let change = mapping.decode_change(&record.message, &bodies[index], &mut findings);
                for need in findings.needs.drain(..) {
                    // One change per column at a time. Names are compared as in a column lookup.
                    let name = need.column_name().to_lowercase();
                    let is_same = |other: &TableNeed| {
                        other.table == mapping.target_name
                            && other.need.column_name().to_lowercase() == name
                    };
                    if !needs.iter().any(is_same) {
                        needs.push(TableNeed {
                            table: mapping.target_name.clone(),
                            source: record.message.clone(),
                            need,
                        });
                    }
                }
                change
            }
            Ok(None) => Ok(None),
            Err(reason) => Err(reason.clone()),
        };
        match change {
            Ok(change) => changes.push(change),
            Err(reason) => {
                changes.truncate(seq_group_start(unwritten, index));
                return (changes, Some(RejectedSqlRecord { index, reason }));
            }
        }
    }
    (changes, None)
}
