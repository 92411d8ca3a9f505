//! The topics that the source selects by wildcard and that the sink writes.

use std::net::IpAddr;

use hermod_sdk::{
    ConnectorError,
    internal::{
        DatasetName, InputLocator, InputPattern, Located, OutputLocator, OutputRole, SinkOutput,
    },
};

use super::config::MqttAccess;
use crate::topic_output::TopicOutput;

#[derive(Clone)]
struct MqttTopicFilters(Vec<String>);

impl InputPattern for MqttTopicFilters {
    fn selects(&self, dataset: &DatasetName) -> bool {
        let topic = &*dataset.name;
        self.0.iter().all(|filter| filter != topic)
            && self
                .0
                .iter()
                .any(|filter| mqttbytes_core::matches(topic, filter))
    }

    fn option(&self) -> &'static str {
        "topics"
    }
}

pub(crate) fn input(access: &MqttAccess, topics: &[String]) -> InputLocator {
    let filters = topics.iter().map(|topic| {
        let shared = topic
            .strip_prefix("$share/")
            .and_then(|rest| rest.split_once('/'));
        shared
            .map_or(topic.as_str(), |(_, filter)| filter)
            .to_owned()
    });
    let config = (access.clone(), MqttTopicFilters(filters.collect()));
    InputLocator::new("mqtt", config, |(access, filters)| async move {
        located::<dyn InputPattern>(&access, Box::new(filters))
    })
}

pub(crate) fn output(access: &MqttAccess, topic: &str, role: OutputRole) -> OutputLocator {
    let config = (access.clone(), TopicOutput::new(topic, role, None));
    OutputLocator::new("mqtt", config, |(access, topics)| async move {
        located::<dyn SinkOutput>(&access, Box::new(topics))
    })
}

/// A broker does not identify itself, so its address must do. The host name is not resolved, because
/// hosted brokers share IP addresses.
fn located<T: ?Sized>(access: &MqttAccess, datasets: Box<T>) -> Result<Located<T>, ConnectorError> {
    let address = access.address()?;
    let host = match address.host.parse::<IpAddr>() {
        Ok(ip) if ip.is_loopback() => "localhost".to_owned(),
        _ => address.host.to_ascii_lowercase(),
    };
    Ok(Located {
        server: vec![format!("{host}:{}", address.port)],
        datasets,
    })
}
