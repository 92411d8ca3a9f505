//! Preflight checks of the `mqtt` source.

use std::{collections::VecDeque, time::Duration};

use hermod_sdk::{ConnectorError, FindingSeverity, PreflightFinding};

use super::MqttSourceConfig;
use crate::mqtt::{
    client::MqttConnection,
    packet::PublishPacket,
    preflight::{connect_for_check, listen},
    subscription::{TopicFilters, check_granted},
};

/// How long to wait for the broker's retained version message.
const VERSION_WAIT: Duration = Duration::from_millis(300);

/// The topic on which Mosquitto publishes its version.
const VERSION_TOPIC: &str = "$SYS/broker/version";

/// Returns whether the broker identifies itself as Mosquitto.
async fn is_mosquitto(connection: &mut MqttConnection) -> bool {
    let mut identified = false;
    let on_publish = |publish: PublishPacket| {
        identified = publish.topic == VERSION_TOPIC && publish.payload.starts_with(b"mosquitto");
        identified
    };
    // If the user may not read that topic, the broker stays unidentified.
    listen(connection, VERSION_TOPIC, VERSION_WAIT, on_publish)
        .await
        .ok();
    identified
}

/// Checks the source's subscriptions and session.
pub(crate) async fn check_source(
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
        let hint = if config.qos == 0 {
            "qos: 1"
        } else {
            "clean_session: false"
        };
        findings.push(PreflightFinding::new(FindingSeverity::Warning, text).with_remedy(hint));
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
        .session_expiry_s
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
            .with_remedy("persistence true\nautosave_interval 1\nautosave_on_changes true"),
        PreflightFinding::new(FindingSeverity::Note, queue_note)
            .with_remedy("max_queued_messages 1000000"),
    ]
}
