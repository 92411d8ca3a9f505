//! Preflight checks for the queues and streams that connectors read or write.

use hermod_sdk::{ConnectorError, Dataset, FindingSeverity, PreflightFinding};
use lapin::types::ShortString;

use super::{
    client::AmqpClient,
    config::RabbitmqAccess,
    target::{self, AmqpQueueInfo, AmqpQueueKind, RabbitmqQueueType},
};

/// Returns the named queue as a dataset, if it exists. AMQP cannot list queues.
pub(crate) async fn discover_named(
    access: &RabbitmqAccess,
    kind: &'static str,
    name: &str,
) -> Result<Vec<Dataset>, ConnectorError> {
    let connection = AmqpClient::open(access).await?;
    let queue = target::find(&connection, &target::validated_name(name)?).await;
    connection.close().await;
    let dataset = queue?.map(|queue| {
        let mut dataset = Dataset::new(kind, "", name.to_owned());
        // The server does not report a message count for streams.
        dataset.rows = (kind == "queue").then(|| u64::from(queue.message_count()));
        dataset
    });
    Ok(dataset.into_iter().collect())
}

/// Returns the findings for a stream source.
pub(crate) async fn check_stream_source(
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
pub(crate) async fn check_stream_sink(
    connection: &AmqpClient,
    name: &ShortString,
    will_create: bool,
) -> Result<Vec<PreflightFinding>, ConnectorError> {
    let mut findings = vec![stream_durability_note(name)];
    if target::find(connection, name).await?.is_some() {
        findings.extend(not_a_stream(name, target::inspect(connection, name).await?));
    } else {
        let severity = if will_create {
            FindingSeverity::Note
        } else {
            FindingSeverity::Fault
        };
        findings.push(missing_stream(name, severity));
    }
    Ok(findings)
}

pub(crate) fn missing_queue(
    name: &ShortString,
    create: Option<RabbitmqQueueType>,
) -> PreflightFinding {
    let Some(create) = create else {
        let text = format!("queue `{name}` does not exist");
        let finding = PreflightFinding::new(FindingSeverity::Fault, text);
        return finding.with_remedy("create the queue, or set `create` to `quorum` or `classic`");
    };
    let kind = create.kind().name();
    let text = format!("queue `{name}` does not exist yet and will be created as a {kind} queue");
    PreflightFinding::new(FindingSeverity::Note, text)
}

/// Returns a warning if a queue's type differs from the configured one.
pub(crate) fn type_mismatch(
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
    (kind != expected).then(|| finding.with_remedy("remove `create`, or use a different queue"))
}

fn missing_stream(name: &ShortString, severity: FindingSeverity) -> PreflightFinding {
    let text = format!("stream `{name}` does not exist");
    let finding = PreflightFinding::new(severity, text);
    match severity {
        FindingSeverity::Fault => {
            finding.with_remedy("create a durable queue with the argument `x-queue-type: stream`")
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
    Some(finding.with_remedy("use the connector type `rabbitmq_queue`"))
}

pub(crate) fn stream_durability_note(name: &ShortString) -> PreflightFinding {
    let text = format!(
        "RabbitMQ does not fsync stream `{name}`: if all of its replicas crash, the most \
         recently confirmed messages can be lost"
    );
    PreflightFinding::new(FindingSeverity::Note, text)
}
