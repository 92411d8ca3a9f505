//! Preflight checks of the `rabbitmq_queue` source.

use hermod_sdk::{ConnectorError, FindingSeverity, PreflightFinding};

use super::RabbitmqQueueConfig;
use crate::rabbitmq::{
    client::AmqpClient,
    preflight::{missing_queue, type_mismatch},
    target::{self, AmqpQueueKind},
};

/// Returns the findings for a queue source.
pub(crate) async fn check_queue_source(
    connection: &AmqpClient,
    config: &RabbitmqQueueConfig,
) -> Result<Vec<PreflightFinding>, ConnectorError> {
    let name = config.queue()?;
    let Some(queue) = target::find(connection, &name).await? else {
        return Ok(vec![missing_queue(&name, config.create)]);
    };
    let properties = target::inspect(connection, &name).await?;
    let mut findings: Vec<_> = type_mismatch(&name, properties, config.create)
        .into_iter()
        .collect();
    if properties.kind == Some(AmqpQueueKind::Stream) {
        let text = format!("`{name}` is a stream, not a queue");
        let finding = PreflightFinding::new(FindingSeverity::Fault, text);
        findings.push(finding.with_remedy("use a source of type `rabbitmq`"));
    }
    if queue.consumer_count() > 0 && !config.shared {
        let text = format!(
            "queue `{name}` already has {} consumers; this source waits until they disconnect",
            queue.consumer_count()
        );
        let finding = PreflightFinding::new(FindingSeverity::Warning, text);
        findings.push(finding.with_remedy(
            "stop the other consumers, or set `shared`, which does not preserve order",
        ));
    }
    if properties.kind == Some(AmqpQueueKind::Quorum) && properties.has_no_extra_arguments {
        let text = format!(
            "quorum queue `{name}` has no dead-letter exchange: since version 4.0, RabbitMQ \
             drops a message after 20 deliveries that end in a lost connection, unless a policy \
             overrides the limit"
        );
        let finding = PreflightFinding::new(FindingSeverity::Warning, text);
        findings.push(finding.with_remedy(format!(
            "rabbitmqctl set_policy keep '^{name}$' '{{\"delivery-limit\": -1}}' --apply-to quorum_queues"
        )));
    }
    Ok(findings)
}
