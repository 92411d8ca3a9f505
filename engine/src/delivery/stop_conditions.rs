//! Handles messages that stop the workflow.

use hermod_sdk::{Message, SinkRecord, TableEvent, TableEventKind};

use super::SinkDelivery;
use crate::{graph::STOP_REASON, primitives::stop::StopReason};

/// Cuts the records off before the first that must stop the workflow, and returns the reason:
/// either a schema violation, or an event after which the target would diverge from the source.
pub(super) fn cut_at_stop(
    delivery: &SinkDelivery,
    records: &mut Vec<SinkRecord>,
) -> Option<StopReason> {
    for record in records.iter_mut() {
        adapt_truncate(delivery, &mut record.message);
    }

    let (index, reason) = records
        .iter()
        .enumerate()
        .find_map(|(index, record)| Some((index, stop_reason(delivery, &record.message)?)))?;
    records.truncate(index);
    Some(reason)
}

/// Nobody has truncated a table that is only read again, so a sink that cannot truncate must not stop for it.
fn adapt_truncate(delivery: &SinkDelivery, message: &mut Message) {
    if let Some(event @ TableEvent::Truncate { reread: true, .. }) = message.table_event()
        && !delivery.ignores_table_events
        && delivery.tables.unapplicable_change(message).is_some()
    {
        let mut event = event.clone();
        if let TableEvent::Truncate {
            before_snapshot, ..
        } = &mut event
        {
            *before_snapshot = true;
        }
        *message = message.clone().with_table_event(event);
    }
}

fn stop_reason(delivery: &SinkDelivery, message: &Message) -> Option<StopReason> {
    if let Some(reason) = message.metadata.get(STOP_REASON) {
        return Some(schema_violation(message, reason));
    }
    let kind = delivery.tables.unapplicable_change(message)?;
    (!delivery.ignores_table_events).then(|| unsupported_event(delivery, kind, message))
}

fn unsupported_event(
    delivery: &SinkDelivery,
    kind: TableEventKind,
    message: &Message,
) -> StopReason {
    let table = match &*message.schema {
        "" => message.table.to_string(),
        schema => format!("{schema}.{}", message.table),
    };
    StopReason::failed(format!(
        "sink `{}` cannot apply a {} of `{table}`. Update the target manually, set \
             `on_table_event: ignore` on the sink, and restart the workflow",
        delivery.id,
        kind.name()
    ))
}

fn schema_violation(message: &Message, reason: &str) -> StopReason {
    StopReason::failed(format!(
        "message `{}` {reason}. Update the workflow's schema to accept it or change \
         `schema_drift`, then restart the workflow",
        message.id
    ))
}
