//! Handles messages that stop the workflow, and table-level events that only some sinks support.

use hermod_sdk::{Message, SinkRecord, TableEvent, TableEventKind};

use super::SinkDelivery;
use crate::{graph::STOP_REASON, primitives::stop::StopReason};

impl SinkDelivery {
    /// Removes events that the sink does not support. If a message must stop the workflow, returns
    /// the records before it and the reason: either a schema violation, or an event after which the
    /// target would diverge from the source. Writing a TRUNCATE as a row would be meaningless.
    ///
    /// A truncate that only precedes a snapshot is nothing that the user did, so it stops nothing.
    pub(super) fn filter_supported(
        &self,
        mut records: Vec<SinkRecord>,
    ) -> (Vec<SinkRecord>, Option<StopReason>) {
        let terms = self.factory.terms();
        let unsupported = |record: &SinkRecord| {
            let kind = record.message.table_event()?.kind();
            let is_supported = terms.events.contains(&kind)
                || (terms.truncates_before_snapshot && precedes_snapshot(&record.message));
            (!is_supported).then_some(kind)
        };
        let stop_reason = |record: &SinkRecord| {
            if let Some(reason) = record.message.metadata.get(STOP_REASON) {
                return Some(schema_violation(&record.message, reason));
            }
            let kind = unsupported(record).filter(|kind| kind.changes_rows())?;
            let stops = !self.ignores_table_events && !precedes_snapshot(&record.message);
            stops.then(|| self.unsupported_event(kind, &record.message))
        };
        let mut first_stop = records.iter().enumerate();
        let first_stop = first_stop.find_map(|(index, record)| Some((index, stop_reason(record)?)));
        let cause = first_stop.map(|(index, cause)| {
            records.truncate(index);
            cause
        });
        records.retain(|record| {
            let is_supported = unsupported(record).is_none();
            if !is_supported {
                self.record_unsupported(&record.message);
            }
            is_supported
        });
        self.record_unfollowed(&records, TableEventKind::SchemaChange);
        self.take_row_notices(&mut records);
        self.check_replay_order(&mut records);
        (records, cause)
    }

    fn unsupported_event(&self, kind: TableEventKind, message: &Message) -> StopReason {
        let table = match &*message.schema {
            "" => message.table.to_string(),
            schema => format!("{schema}.{}", message.table),
        };
        StopReason::failed(format!(
            "sink `{}` cannot apply a {} of `{table}`; update the target manually, set \
             `on_table_event: ignore` on the sink, and restart the workflow",
            self.id,
            kind.name()
        ))
    }
}

fn precedes_snapshot(message: &Message) -> bool {
    matches!(
        message.table_event(),
        Some(TableEvent::Truncate {
            before_snapshot: true,
            ..
        })
    )
}

fn schema_violation(message: &Message, reason: &str) -> StopReason {
    StopReason::failed(format!(
        "message `{}` {reason}; update the workflow's schema to accept it or change \
         `schema_drift`, then restart the workflow",
        message.id
    ))
}
