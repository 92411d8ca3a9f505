//! The connection test, topic discovery and message sampling.

use std::{
    collections::{BTreeMap, VecDeque},
    sync::atomic::{AtomicU32, Ordering},
    time::Duration,
};

use hermod_sdk::{ConnectorError, Dataset, Message};
use tokio::time::{Instant, timeout_at};

use super::{
    client::{MqttClientOptions, MqttConnection},
    config::MqttAccess,
    headers,
    packet::{IncomingMqttPacket, PublishPacket},
    subscription::{TopicFilters, check_granted},
};

/// How long to listen for messages.
const LISTEN_DURATION: Duration = Duration::from_secs(2);
/// Maximum number of topics to list (I9).
const MAX_TOPICS: usize = 1000;

/// Connects with a client ID that no running workflow uses, since the broker would disconnect that
/// workflow.
pub(crate) async fn connect_for_check(
    access: &MqttAccess,
    session_expiry_s: Option<u32>,
) -> Result<MqttConnection, ConnectorError> {
    static COUNT: AtomicU32 = AtomicU32::new(0);
    let id = if let Some(id) = &access.client_id {
        format!("{id}-check")
    } else {
        let number = COUNT.fetch_add(1, Ordering::Relaxed);
        format!("hermod-check-{}-{number}", std::process::id())
    };
    let options = MqttClientOptions {
        id: &id,
        session_expiry_s,
        receive_max: 100,
    };
    MqttConnection::open(access, options).await
}

pub(crate) async fn probe(access: &MqttAccess) -> Result<(), ConnectorError> {
    connect_for_check(access, None).await?.close().await;
    Ok(())
}

/// Subscribes temporarily at QoS 0, until the time is up or `on_publish` returns `true`.
pub(crate) async fn listen(
    connection: &mut MqttConnection,
    topic: &str,
    duration: Duration,
    mut on_publish: impl FnMut(PublishPacket) -> bool,
) -> Result<(), ConnectorError> {
    let (mut received_before_suback, deadline) = (VecDeque::new(), Instant::now() + duration);
    let filters = TopicFilters {
        topics: &[topic],
        qos: 0,
    };
    let reasons = connection
        .subscribe(filters, &mut received_before_suback)
        .await?;
    check_granted(filters, &reasons)?;
    loop {
        let packet = match received_before_suback.pop_front() {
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
pub(crate) async fn topics(access: &MqttAccess) -> Result<Vec<Dataset>, ConnectorError> {
    let mut connection = connect_for_check(access, None).await?;
    let mut topics: BTreeMap<String, u64> = BTreeMap::new();
    let on_publish = |publish: PublishPacket| {
        *topics.entry(publish.topic).or_default() += 1;
        topics.len() == MAX_TOPICS
    };
    let result = listen(&mut connection, "#", LISTEN_DURATION, on_publish).await;
    connection.close().await;
    result?;
    let dataset = |topic: String| Dataset::new("topic", "", topic);
    Ok(topics.into_keys().map(dataset).collect())
}

/// Returns the next few messages of a topic.
pub(crate) async fn sample(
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
