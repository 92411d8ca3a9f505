//! Preflight checks of the `mqtt` sink.

use hermod_sdk::{ConnectorError, FindingSeverity, PreflightFinding};

use super::MqttSinkConfig;
use crate::mqtt::{packet::MqttVersion, preflight::connect_for_check, topic::MqttTopicTemplate};

/// Checks the broker that a sink publishes to.
pub(crate) async fn check_sink(
    config: &MqttSinkConfig,
    topic_template: &MqttTopicTemplate,
) -> Result<Vec<PreflightFinding>, ConnectorError> {
    let mut findings = Vec::new();
    let mut connection = connect_for_check(&config.access, None).await?;
    let capabilities = connection.capabilities;
    if config.qos > capabilities.max_qos {
        let text = format!("the broker supports at most QoS {}", capabilities.max_qos);
        let hint = format!("qos: {}", capabilities.max_qos);
        findings.push(PreflightFinding::new(FindingSeverity::Fault, text).with_remedy(hint));
    }
    if config.retain && !capabilities.retain_available {
        let text = "the broker does not support retained messages";
        findings
            .push(PreflightFinding::new(FindingSeverity::Fault, text).with_remedy("retain: false"));
    }
    if config.qos == 0 {
        let text =
            "QoS 0 messages are not acknowledged, so any that are lost in transit are not resent";
        findings.push(PreflightFinding::new(FindingSeverity::Warning, text).with_remedy("qos: 1"));
    } else if config.access.version == MqttVersion::V3 {
        let text = "with MQTT 3.1.1, a broker also acknowledges messages that it discards, such as those \
         that are too large or sent to a forbidden topic";
        let hint = if config.max_message_bytes.is_none() {
            "version: v5, or set `max_message_bytes` to the server's limit"
        } else {
            "version: v5"
        };
        findings.push(PreflightFinding::new(FindingSeverity::Note, text).with_remedy(hint));
    }
    if topic_template
        .fixed()
        .is_some_and(|topic| topic.starts_with('$'))
    {
        let text = "topics that start with `$` are reserved for the broker, and wildcard subscriptions do not match them";
        findings.push(PreflightFinding::new(FindingSeverity::Note, text));
    }
    connection.close().await;
    Ok(findings)
}
