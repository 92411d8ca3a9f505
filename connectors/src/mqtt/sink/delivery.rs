//! One batch on its way: several messages at a time, each confirmed by the server.

use std::collections::{HashMap, HashSet, VecDeque};

use hermod_sdk::{Batch, ConnectorError, Outcome, Record, Written};

use super::{config::MqttSinkConfig, unfinished::Unfinished};
use crate::mqtt::{
    failure::{NOT_AUTHORIZED, words},
    headers,
    link::Link,
    packet::{Come, MqttVersion, Publish, Reason, Step, properties::Properties, step},
    topic::Route,
};

/// A topic that a sink does not listen to, as it listens to none.
const NOWHERE: &str = "hermod";

/// What a sink knows however often it connects.
pub(super) struct Desk {
    pub(super) config: MqttSinkConfig,
    pub(super) route: Route,
    /// Most messages in flight, unless the connection announces a lower limit.
    pub(super) window: u16,
    pub(super) unfinished: Unfinished,
    /// The last id that was given.
    pub(super) last_id: u16,
    /// Whether it was told that nobody listens to what is sent.
    pub(super) is_unheard: bool,
}

pub(super) struct Delivery<'a> {
    desk: &'a mut Desk,
    batch: &'a Batch,
    /// Nothing stands for what is not known yet.
    outcomes: Vec<Option<Outcome>>,
    /// Places in the batch of messages that are sent and not confirmed, by id.
    sent: HashMap<u16, usize>,
    /// Why nothing more is sent of this batch.
    blocked: Option<String>,
    /// Ids whose PUBREL is a repeat from an earlier connection.
    resumed: HashSet<u16>,
    is_unauthorized: bool,
}

impl<'a> Delivery<'a> {
    pub(super) fn new(desk: &'a mut Desk, batch: &'a Batch) -> Self {
        Self {
            desk,
            batch,
            outcomes: vec![None; batch.records.len()],
            sent: HashMap::new(),
            blocked: None,
            resumed: HashSet::new(),
            is_unauthorized: false,
        }
    }

    /// Sends the batch, and waits until each message is confirmed or refused.
    pub(super) async fn send(&mut self, link: &mut Link) -> Result<(), ConnectorError> {
        let most = self.desk.window.min(link.grants.receive_max).max(1);
        let batch = self.batch;
        for (at, record) in batch.records.iter().enumerate() {
            while self.sent.len() >= usize::from(most) {
                self.settle(link).await?;
            }
            if self.blocked.is_some() {
                break;
            }
            self.begin(link, at, record).await?;
        }
        while !self.sent.is_empty() {
            self.settle(link).await?;
        }
        if self.desk.config.qos == 0 {
            // It answers in turn: then it has taken everything that was sent before.
            link.unsubscribe(&[NOWHERE], &mut VecDeque::new()).await?;
            for outcome in &mut self.outcomes {
                outcome.get_or_insert(Outcome::Written);
            }
        }
        Ok(())
    }

    async fn begin(
        &mut self,
        link: &Link,
        at: usize,
        record: &Record,
    ) -> Result<(), ConnectorError> {
        let begun = self.desk.unfinished.get(record.seq);
        if let Some(stand) = begun.filter(|stand| stand.is_received) {
            self.sent.insert(stand.id, at);
            self.resumed.insert(stand.id);
            return link.send(step(Step::Release, stand.id)).await;
        }
        let qos = self.desk.config.qos;
        let id = match begun {
            Some(stand) => stand.id,
            None if qos == 0 => 0,
            None => self.id(),
        };
        let packet = match self.prepare(link, record, (id, begun.is_some())) {
            Ok(packet) => packet,
            Err(reason) => {
                self.outcomes[at] = Some(Outcome::Rejected { reason });
                return Ok(());
            }
        };
        if qos > 0 {
            self.sent.insert(id, at);
        }
        if qos == 2 {
            self.desk.unfinished.begin(record.seq, id);
        }
        link.send(packet).await
    }

    /// Returns an id that stands for no other message.
    fn id(&mut self) -> u16 {
        loop {
            let next = self.desk.last_id.checked_add(1).unwrap_or(1);
            self.desk.last_id = next;
            if !self.sent.contains_key(&next) && !self.desk.unfinished.has(next) {
                return next;
            }
        }
    }

    /// Returns a message as it is sent, or why it cannot be.
    fn prepare(
        &self,
        link: &Link,
        record: &Record,
        (id, is_again): (u16, bool),
    ) -> Result<bytes::Bytes, String> {
        let (config, message) = (&self.desk.config, &record.message);
        let payload = config.format.body(message);
        if let Some(most) = config
            .max_message_bytes
            .filter(|most| payload.len() > *most)
        {
            let bytes = payload.len();
            return Err(format!(
                "too large: {bytes} bytes, and `max_message_bytes` is {most}"
            ));
        }
        let publish = Publish {
            is_again,
            qos: config.qos,
            retain: config.retain,
            topic: self.desk.route.topic(message)?,
            id,
            properties: match link.version {
                MqttVersion::V3 => Properties::default(),
                MqttVersion::V5 => headers::of(message)?,
            },
            payload,
            malformed: None,
        };
        let packet = link.version.publish(&publish);
        let packet = packet.map_err(|error| format!("MQTT cannot carry it: {error}"))?;
        match link.grants.packet_max {
            Some(most) if packet.len() > most as usize => {
                let bytes = packet.len();
                Err(format!(
                    "too large: {bytes} bytes, and the server takes {most}"
                ))
            }
            _ => Ok(packet),
        }
    }

    /// Waits for the next word of the server about what was sent.
    async fn settle(&mut self, link: &mut Link) -> Result<(), ConnectorError> {
        let Come::Step(came, id, reason) = link.answer().await? else {
            return Ok(());
        };
        let Some(at) = self.sent.get(&id).copied() else {
            return Ok(());
        };
        let number = self.batch.records[at].seq;
        if came == Step::Received && reason.code < 0x80 {
            self.hear(&reason);
            self.desk.unfinished.receive(number);
            return link.send(step(Step::Release, id)).await;
        }
        self.sent.remove(&id);
        self.desk.unfinished.end(number);
        let outcome = match came {
            // It may have forgotten the id, if it had finished before the connection broke.
            Step::Complete if self.resumed.contains(&id) => Outcome::Written,
            _ => self.judge(&reason),
        };
        if let Outcome::Retry { reason, .. } = &outcome {
            self.blocked.get_or_insert_with(|| reason.clone());
        }
        self.outcomes[at] = Some(outcome);
        Ok(())
    }

    /// Says once that nobody listens.
    fn hear(&mut self, reason: &Reason) {
        if reason.code == 0x10 && !self.desk.is_unheard {
            self.desk.is_unheard = true;
            let topic = &self.desk.config.topic;
            tracing::warn!(
                "nobody listens to what is sent to `{topic}`: the server throws it away"
            );
        }
    }

    /// Returns what becomes of a message that has its answer.
    fn judge(&mut self, reason: &Reason) -> Outcome {
        self.hear(reason);
        let is_only_topic = self.desk.route.fixed().is_some();
        match reason.code {
            0..0x80 => Outcome::Written,
            NOT_AUTHORIZED if is_only_topic => {
                self.is_unauthorized = true;
                retry(words(reason))
            }
            // The topic, the size or the payload of this message.
            NOT_AUTHORIZED | 0x90 | 0x95 | 0x99 => Outcome::Rejected {
                reason: words(reason),
            },
            // Quotas, and the unspecific codes with which brokers report a failed queue or plugin.
            _ => retry(words(reason)),
        }
    }

    /// Whether the broker refused the client the only topic of the sink.
    pub(super) fn is_unauthorized(&self) -> bool {
        self.is_unauthorized
    }

    /// Whether anything is known of any message.
    pub(super) fn has_outcome(&self) -> bool {
        self.outcomes.iter().any(Option::is_some)
    }

    /// Returns what has become of each message; `broken` is why the connection has ended, if it has.
    pub(super) fn written(mut self, broken: Option<&ConnectorError>) -> Written {
        if broken.is_some() && self.desk.config.qos < 2 {
            // I4: what the server had before what it did not confirm comes again behind it.
            let is_open = self.outcomes.iter().position(Option::is_none);
            let behind = is_open.unwrap_or(self.outcomes.len());
            for outcome in &mut self.outcomes[behind..] {
                outcome.take_if(|outcome| *outcome == Outcome::Written);
            }
        }
        let left = broken.map(ToString::to_string).or(self.blocked);
        let left = left.unwrap_or_default();
        let outcomes = self.outcomes.into_iter();
        let outcomes: Vec<_> = outcomes
            .map(|outcome| outcome.unwrap_or_else(|| retry(left.clone())))
            .collect();
        if outcomes.iter().all(|outcome| *outcome == Outcome::Written) {
            return Written::All;
        }
        Written::Each(outcomes)
    }
}

fn retry(reason: String) -> Outcome {
    Outcome::Retry {
        reason,
        after: None,
    }
}
