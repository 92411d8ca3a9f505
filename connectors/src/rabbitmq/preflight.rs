//! Preflight checks for the queues and streams that connectors read or write.

use hermod_sdk::{ConnectorError, Dataset, FindingSeverity, PreflightFinding};
use lapin::types::ShortString;

use super::{
    access::RabbitmqAccess,
    connection::AmqpClient,
    queue_sink::RabbitmqQueueOptions,
    queue_source::{RabbitmqQueueConfig, RabbitmqQueueType},
    target::{self, AmqpQueueInfo, AmqpQueueKind},
};

/// Returns the named queue as a dataset, if it exists. AMQP cannot list queues.
pub(super) async fn discover_named(
    access: &RabbitmqAccess,
    kind: &'static str,
    name: &str,
) -> Result<Vec<Dataset>, ConnectorError> {
    let connection = AmqpClient::open(access).await?;
    let found = target::find(&connection, &target::validated_name(name)?).await;
    connection.close().await;
    let dataset = found?.map(|found| {
        let mut dataset = Dataset::new(kind, "", name.to_owned());
        // The server does not report a message count for streams.
        dataset.rows = (kind == "queue").then(|| u64::from(found.message_count()));
        dataset
    });
    Ok(dataset.into_iter().collect())
}

/// Returns the findings for a queue source.
pub(super) async fn check_queue_source(
    connection: &AmqpClient,
    config: &RabbitmqQueueConfig,
) -> Result<Vec<PreflightFinding>, ConnectorError> {
    let name = config.queue()?;
    let Some(found) = target::find(connection, &name).await? else {
        return Ok(vec![missing_queue(&name, config.create)]);
    };
    let properties = target::inspect(connection, &name).await?;
    let mut findings: Vec<_> = type_mismatch(&name, properties, config.create)
        .into_iter()
        .collect();
    if properties.kind == Some(AmqpQueueKind::Stream) {
        let text = format!("`{name}` is a stream, not a queue");
        let finding = PreflightFinding::new(FindingSeverity::Fault, text);
        findings.push(finding.with_mend("use a source of type `rabbitmq`"));
    }
    if found.consumer_count() > 0 && !config.shared {
        let text = format!(
            "queue `{name}` already has {} consumers; this source waits until they disconnect",
            found.consumer_count()
        );
        let finding = PreflightFinding::new(FindingSeverity::Warning, text);
        findings.push(
            finding.with_mend(
                "stop the other consumers, or set `shared`, which does not preserve order",
            ),
        );
    }
    if properties.kind == Some(AmqpQueueKind::Quorum) && properties.is_plain {
        let text = format!(
            "quorum queue `{name}` has no dead-letter exchange: since version 4.0, RabbitMQ \
             drops a message after 20 deliveries that end in a lost connection, unless a policy \
             overrides the limit"
        );
        let finding = PreflightFinding::new(FindingSeverity::Warning, text);
        findings.push(finding.with_mend(format!(
            "rabbitmqctl set_policy keep '^{name}$' '{{\"delivery-limit\": -1}}' --apply-to quorum_queues"
        )));
    }
    Ok(findings)
}

/// Returns the findings for a queue sink's destination.
pub(super) async fn check_queue_sink(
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

/// Returns the findings for a stream source.
pub(super) async fn check_stream_source(
    connection: &AmqpClient,
    name: &ShortString,
) -> Result<Vec<PreflightFinding>, ConnectorError> {
    if target::find(connection, name).await?.is_none() {
        return Ok(vec![missing_stream(name, FindingSeverity::Fault)]);
    }
    let properties = target::inspect(connection, name).await?;
    Ok(not_a_stream(name, properties).into_iter().collect())
}

/// Returns the findings for a stream sink.
pub(super) async fn check_stream_sink(
    connection: &AmqpClient,
    name: &ShortString,
    creates: bool,
) -> Result<Vec<PreflightFinding>, ConnectorError> {
    let mut findings = vec![stream_durability_note(name)];
    if target::find(connection, name).await?.is_some() {
        findings.extend(not_a_stream(name, target::inspect(connection, name).await?));
    } else {
        let severity = if creates {
            FindingSeverity::Note
        } else {
            FindingSeverity::Fault
        };
        findings.push(missing_stream(name, severity));
    }
    Ok(findings)
}

fn missing_queue(name: &ShortString, create: Option<RabbitmqQueueType>) -> PreflightFinding {
    let Some(create) = create else {
        let text = format!("queue `{name}` does not exist");
        let finding = PreflightFinding::new(FindingSeverity::Fault, text);
        return finding.with_mend("create the queue, or set `create` to `quorum` or `classic`");
    };
    let kind = create.kind().name();
    let text = format!("queue `{name}` does not exist yet and will be created as a {kind} queue");
    PreflightFinding::new(FindingSeverity::Note, text)
}

/// Returns a warning if a queue's type differs from the configured one.
fn type_mismatch(
    name: &ShortString,
    properties: AmqpQueueInfo,
    create: Option<RabbitmqQueueType>,
) -> Option<PreflightFinding> {
    let (kind, expected) = (properties.kind?, create?.kind());
    let text = format!(
        "queue `{name}` has type {}, but `create` specifies {}",
        kind.name(),
        expected.name()
    );
    let finding = PreflightFinding::new(FindingSeverity::Warning, text);
    (kind != expected).then(|| finding.with_mend("remove `create`, or use a different queue"))
}

fn missing_stream(name: &ShortString, severity: FindingSeverity) -> PreflightFinding {
    let text = format!("stream `{name}` does not exist");
    let finding = PreflightFinding::new(severity, text);
    match severity {
        FindingSeverity::Fault => {
            finding.with_mend("create a durable queue with the argument `x-queue-type: stream`")
        }
        _ => finding,
    }
}

fn not_a_stream(name: &ShortString, properties: AmqpQueueInfo) -> Option<PreflightFinding> {
    let kind = properties
        .kind
        .filter(|kind| *kind != AmqpQueueKind::Stream)?;
    let text = format!("`{name}` is a {} queue, not a stream", kind.name());
    let finding = PreflightFinding::new(FindingSeverity::Fault, text);
    Some(finding.with_mend("use the connector type `rabbitmq_queue`"))
}

fn stream_durability_note(name: &ShortString) -> PreflightFinding {
    let text = format!(
        "RabbitMQ does not fsync stream `{name}`: if all of its replicas crash, the most \
         recently confirmed messages can be lost"
    );
    PreflightFinding::new(FindingSeverity::Note, text)
}
