//! Preflight checks of the `rabbitmq_queue` sink.

use hermod_sdk::{ConnectorError, FindingSeverity, PreflightFinding};

use super::RabbitmqQueueOptions;
use crate::rabbitmq::{
    client::AmqpClient,
    preflight::{missing_queue, stream_durability_note, type_mismatch},
    target::{self, AmqpQueueKind},
};

/// Returns the findings for a queue sink's destination.
pub(crate) async fn check_queue_sink(
    connection: &AmqpClient,
    options: &RabbitmqQueueOptions,
) -> Result<Vec<PreflightFinding>, ConnectorError> {
    if options.exchange.is_some() {
        let note = "an exchange only routes messages: they are as durable as the queues bound to it, and \
         an unroutable message is dead-lettered or retried";
        return Ok(vec![PreflightFinding::new(FindingSeverity::Note, note)]);
    }
    let name = target::validated_name(&options.queue_name)?;
    if target::find(connection, &name).await?.is_none() {
        return Ok(vec![missing_queue(&name, options.create)]);
    }
    let properties = target::inspect(connection, &name).await?;
    let mut findings: Vec<_> = type_mismatch(&name, properties, options.create)
        .into_iter()
        .collect();
    match properties.kind {
        Some(AmqpQueueKind::Stream) => findings.push(stream_durability_note(&name)),
        Some(AmqpQueueKind::Classic) => {
            let text = format!(
                "`{name}` is a classic queue: it is stored on a single node and is lost if that \
                 node's disk fails"
            );
            findings.push(PreflightFinding::new(FindingSeverity::Note, text));
        }
        _ => {}
    }
    Ok(findings)
}
