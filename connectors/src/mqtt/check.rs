//! Preflight checks and discovery: what the broker supports, what it may lose, and which topics are
//! active.

use std::{
    collections::{BTreeMap, VecDeque},
    sync::atomic::{AtomicU32, Ordering},
    time::Duration,
};

use hermod_sdk::{ConnectorError, Dataset, FindingSeverity, Message, PreflightFinding};
use tokio::time::{Instant, timeout_at};

use super::{
    access::MqttAccess,
    connection::{MqttClientOptions, MqttConnection},
    headers,
    packet::{IncomingMqttPacket, MqttVersion, PublishPacket},
    sink::MqttSinkConfig,
    source::MqttSourceConfig,
    subscription::{TopicFilters, check_granted},
    topic::MqttTopicTemplate,
};

/// How long to listen for messages.
const LISTEN_DURATION: Duration = Duration::from_secs(2);
/// How long to wait for the broker's retained version message.
const VERSION_WAIT: Duration = Duration::from_millis(300);
/// Maximum number of topics to list (I9).
const TOPICS_MAX: usize = 1000;
/// The topic on which Mosquitto publishes its version.
const VERSION_TOPIC: &str = "$SYS/broker/version";

/// Connects with a client ID that no running workflow uses, since the broker would disconnect that
/// workflow.
async fn connect_for_check(
    access: &MqttAccess,
    session_s: Option<u32>,
) -> Result<MqttConnection, ConnectorError> {
    static COUNT: AtomicU32 = AtomicU32::new(0);
    let id = if let Some(id) = &access.client_id {
        format!("{id}-check")
    } else {
        let number = COUNT.fetch_add(1, Ordering::Relaxed);
        format!("hermod-check-{}-{number}", std::process::id())
    };
    let client = MqttClientOptions {
        id: &id,
        session_s,
        receive_max: 100,
    };
    MqttConnection::open(access, client).await
}

pub(super) async fn probe(access: &MqttAccess) -> Result<(), ConnectorError> {
    connect_for_check(access, None).await?.close().await;
    Ok(())
}

/// Subscribes temporarily at QoS 0, until the time is up or `on_publish` returns `true`.
async fn listen(
    connection: &mut MqttConnection,
    topic: &str,
    duration: Duration,
    mut on_publish: impl FnMut(PublishPacket) -> bool,
) -> Result<(), ConnectorError> {
    let (mut early, deadline) = (VecDeque::new(), Instant::now() + duration);
    let filters = TopicFilters {
        topics: &[topic],
        qos: 0,
    };
    let reasons = connection.subscribe(filters, &mut early).await?;
    check_granted(filters, &reasons)?;
    loop {
        let packet = match early.pop_front() {
            Some(packet) => packet,
            None => match timeout_at(deadline, connection.recv()).await {
                Ok(packet) => packet?,
                Err(_) => return Ok(()),
            },
        };
        if let IncomingMqttPacket::Publish(publish) = packet
            && on_publish(publish)
        {
            return Ok(());
        }
    }
}

/// Lists the topics that have live or retained messages.
pub(super) async fn topics(access: &MqttAccess) -> Result<Vec<Dataset>, ConnectorError> {
    let mut connection = connect_for_check(access, None).await?;
    let mut topics: BTreeMap<String, u64> = BTreeMap::new();
    let on_publish = |publish: PublishPacket| {
        *topics.entry(publish.topic).or_default() += 1;
        topics.len() == TOPICS_MAX
    };
    let result = listen(&mut connection, "#", LISTEN_DURATION, on_publish).await;
    connection.close().await;
    result?;
    let dataset = |topic: String| Dataset::new("topic", "", topic);
    Ok(topics.into_keys().map(dataset).collect())
}

/// Returns the next few messages of a topic.
pub(super) async fn sample(
    access: &MqttAccess,
    topic: &str,
    count: usize,
) -> Result<Vec<Message>, ConnectorError> {
    let mut connection = connect_for_check(access, None).await?;
    let mut messages = Vec::new();
    let on_publish = |publish| {
        let id = format!("sample-{}", messages.len() + 1);
        messages.push(headers::to_message(id, publish));
        messages.len() >= count
    };
    let result = listen(&mut connection, topic, LISTEN_DURATION, on_publish).await;
    connection.close().await;
    result.map(|()| messages)
}

/// Returns whether the broker identifies itself as Mosquitto.
async fn is_mosquitto(connection: &mut MqttConnection) -> bool {
    let mut found = false;
    let on_publish = |publish: PublishPacket| {
        found = publish.topic == VERSION_TOPIC && publish.payload.starts_with(b"mosquitto");
        found
    };
    // If the user may not read that topic, the broker stays unidentified.
    listen(connection, VERSION_TOPIC, VERSION_WAIT, on_publish)
        .await
        .ok();
    found
}

/// Checks the source's subscriptions and session.
pub(super) async fn check_source(
    config: &MqttSourceConfig,
) -> Result<Vec<PreflightFinding>, ConnectorError> {
    let mut findings = Vec::new();
    let mut connection = connect_for_check(&config.access, None).await?;
    // Skip shared subscriptions, because joining one would take messages from its other members.
    let topics = config.topics.iter().map(String::as_str);
    let topics: Vec<&str> = topics
        .filter(|topic| !topic.starts_with("$share/"))
        .collect();
    if !topics.is_empty() {
        let filters = TopicFilters {
            topics: &topics,
            qos: config.qos,
        };
        let reasons = connection.subscribe(filters, &mut VecDeque::new()).await?;
        match check_granted(filters, &reasons) {
            Ok(downgrade) => findings.extend(
                downgrade.map(|text| PreflightFinding::new(FindingSeverity::Warning, text)),
            ),
            Err(error) => findings.push(PreflightFinding::new(
                FindingSeverity::Fault,
                error.to_string(),
            )),
        }
    }
    if !config.has_persistent_session() {
        let text = "messages published while the workflow is not connected are lost";
        let remedy = if config.qos == 0 {
            "qos: 1"
        } else {
            "clean_session: false"
        };
        findings.push(PreflightFinding::new(FindingSeverity::Warning, text).with_mend(remedy));
    } else if is_mosquitto(&mut connection).await {
        findings.extend(mosquitto_findings());
    }
    connection.close().await;
    if config.has_persistent_session() {
        findings.extend(check_session(config).await?);
    }
    Ok(findings)
}

/// Tests whether the broker persists a session, and for how long it promises to.
async fn check_session(
    config: &MqttSourceConfig,
) -> Result<Option<PreflightFinding>, ConnectorError> {
    let requested = config.session_expiry_s;
    let mut access = config.access.clone();
    let name = access.client_id.as_deref().unwrap_or("hermod");
    access.client_id = Some(format!("{name}-{}", std::process::id()));
    let mut first = connect_for_check(&access, Some(requested)).await?;
    first.close().await;
    let mut second = connect_for_check(&access, Some(requested)).await?;
    second.close().await;
    connect_for_check(&access, None).await?.close().await;
    if !second.capabilities.session_present {
        let text = "the broker does not persist the session, so messages published while the workflow \
             is not connected are lost";
        return Ok(Some(PreflightFinding::new(FindingSeverity::Warning, text)));
    }
    let downgrade = second
        .capabilities
        .session_s
        .filter(|granted| *granted < requested);
    Ok(downgrade.map(|granted| {
        let text = format!("the broker keeps the session for {granted} s instead of {requested} s");
        PreflightFinding::new(FindingSeverity::Warning, text)
    }))
}

/// Notes on Mosquitto's default session handling. Source: mosquitto.conf(5).
fn mosquitto_findings() -> [PreflightFinding; 2] {
    let persistence_note = "Mosquitto keeps sessions in memory: without `persistence` a restart loses them, and with \
     it a crash loses up to the last 30 minutes";
    let queue_note =
        "Mosquitto queues 1,000 messages for a disconnected client and silently drops any more";
    [
        PreflightFinding::new(FindingSeverity::Note, persistence_note)
            .with_mend("persistence true\nautosave_interval 1\nautosave_on_changes true"),
        PreflightFinding::new(FindingSeverity::Note, queue_note)
            .with_mend("max_queued_messages 1000000"),
    ]
}

/// Checks the broker that a sink publishes to.
pub(super) async fn check_sink(
    config: &MqttSinkConfig,
    route: &MqttTopicTemplate,
) -> Result<Vec<PreflightFinding>, ConnectorError> {
    let mut findings = Vec::new();
    let mut connection = connect_for_check(&config.access, None).await?;
    let capabilities = connection.capabilities;
    if config.qos > capabilities.qos_max {
        let text = format!("the broker supports at most QoS {}", capabilities.qos_max);
        let remedy = format!("qos: {}", capabilities.qos_max);
        findings.push(PreflightFinding::new(FindingSeverity::Fault, text).with_mend(remedy));
    }
    if config.retain && !capabilities.retain_available {
        let text = "the broker does not support retained messages";
        findings
            .push(PreflightFinding::new(FindingSeverity::Fault, text).with_mend("retain: false"));
    }
    if config.qos == 0 {
        let text =
            "QoS 0 messages are not acknowledged, so any that are lost in transit are not resent";
        findings.push(PreflightFinding::new(FindingSeverity::Warning, text).with_mend("qos: 1"));
    } else if config.access.version == MqttVersion::V3 {
        let text = "with MQTT 3.1.1, a broker also acknowledges messages that it discards, such as those \
         that are too large or sent to a forbidden topic";
        let remedy = if config.max_message_bytes.is_none() {
            "version: v5, or set `max_message_bytes` to the server's limit"
        } else {
            "version: v5"
        };
        findings.push(PreflightFinding::new(FindingSeverity::Note, text).with_mend(remedy));
    }
    if route.fixed().is_some_and(|topic| topic.starts_with('$')) {
        let text = "topics that start with `$` are reserved for the broker, and wildcard subscriptions do not match them";
        findings.push(PreflightFinding::new(FindingSeverity::Note, text));
    }
    connection.close().await;
    Ok(findings)
}
