//! Reads dead letters back from a queue. Each update is a separate message, and the last message
//! with a given ID wins.

use std::{
    collections::{BTreeMap, btree_map::Entry},
    time::Duration,
};

use async_trait::async_trait;
use bytes::Bytes;
use hermod_sdk::{ConnectorError, ErrorKind, ReadBack, ReadBackMessage};

use super::RabbitmqQueueOptions;
use crate::rabbitmq::{
    client::AmqpClient,
    config::RabbitmqAccess,
    consumer::{AmqpConsumeSettings, AmqpConsumer, AmqpDelivery},
    properties,
    sink::publisher::RabbitmqRoute,
    target,
};

/// Maximum bytes cached from a queue (I9). The next scan picks up whatever did not fit.
const MAX_CACHE_BYTES: usize = 64 << 20;

/// Maximum time to wait for the next message.
const DELIVERY_TIMEOUT: Duration = Duration::from_secs(5);

/// Reads back the messages of a queue by ID.
pub(crate) struct RabbitmqReadBack {
    access: RabbitmqAccess,
    route: RabbitmqRoute,
    /// Each scan redelivers every message in the queue, so its result is reused across reads.
    cache: Option<QueueScanCache>,
}

/// The latest message for each ID, sorted by ID.
struct QueueScanCache {
    prefix: String,
    after: String,
    payloads: BTreeMap<String, Bytes>,
    bytes: usize,
    max_bytes: usize,
    /// The first ID that did not fit, if any.
    end: Option<String>,
}

impl RabbitmqReadBack {
    pub(crate) fn new(options: &RabbitmqQueueOptions) -> Result<Self, ConnectorError> {
        let route = options.route()?;
        if !route.is_queue {
            let message = "messages published to an exchange cannot be read back";
            return Err(ConnectorError::new(ErrorKind::Invalid, message)
                .with_remedy("set `queue_name` to a queue and remove `exchange`"));
        }
        Ok(Self {
            access: options.access.clone(),
            route,
            cache: None,
        })
    }

    async fn scan(&self, prefix: &str, after: &str) -> Result<QueueScanCache, ConnectorError> {
        let mut cache = QueueScanCache::new(prefix, after, MAX_CACHE_BYTES);
        let queue = target::validated_name(&self.route.key)?;
        let connection = AmqpClient::open(&self.access).await?;
        // A queue that does not exist yet is treated as empty.
        let declared = target::find(&connection, &queue).await?;
        let count = declared.map_or(0, |declared| declared.message_count());
        if count == 0 {
            return Ok(cache);
        }
        let consume_options = AmqpConsumeSettings {
            queue,
            exclusive: true,
            // Unlimited.
            prefetch: 0,
            offset: None,
        };
        let mut consumer = AmqpConsumer::open(&connection, &consume_options).await?;
        for delivered in 0..count {
            let received = consumer.recv_timeout(&connection, DELIVERY_TIMEOUT).await?;
            let Some(delivery) = received else {
                let message = format!(
                    "queue `{}` delivered only {delivered} of its {count} messages without acknowledgment",
                    consume_options.queue
                );
                return Err(ConnectorError::new(ErrorKind::Invalid, message)
                    .with_remedy("stop its other consumers, or use a classic queue"));
            };
            cache.put(delivery);
        }
        // Closing the connection requeues all messages in order. A quorum queue would reorder them
        // if they were requeued one by one.
        connection.close().await;
        Ok(cache)
    }
}

#[async_trait]
impl ReadBack for RabbitmqReadBack {
    async fn read(
        &mut self,
        prefix: &str,
        after: &str,
        limit: usize,
    ) -> Result<Vec<ReadBackMessage>, ConnectorError> {
        let cached = self
            .cache
            .take()
            .filter(|cached| cached.covers(prefix, after));
        let cached = match cached {
            Some(cached) => cached,
            None => self.scan(prefix, after).await?,
        };
        let entries = cached.list(after, limit);
        self.cache = Some(cached);
        Ok(entries)
    }
}

impl QueueScanCache {
    fn new(prefix: &str, after: &str, max_bytes: usize) -> Self {
        Self {
            prefix: prefix.to_owned(),
            after: after.to_owned(),
            payloads: BTreeMap::new(),
            bytes: 0,
            max_bytes,
            end: None,
        }
    }

    fn put(&mut self, delivery: AmqpDelivery) {
        let Some(id) = properties::id(&delivery.properties) else {
            return;
        };
        let in_range = id.starts_with(&self.prefix) && id > &*self.after;
        if !in_range || self.end.as_deref().is_some_and(|end| id >= end) {
            return;
        }
        let (id, payload) = (id.to_owned(), Bytes::from(delivery.data));
        self.bytes += id.len() + payload.len();
        match self.payloads.entry(id) {
            Entry::Vacant(slot) => {
                slot.insert(payload);
            }
            Entry::Occupied(mut slot) => {
                self.bytes -= slot.key().len() + slot.get().len();
                slot.insert(payload);
            }
        }
        while self.bytes > self.max_bytes && self.payloads.len() > 1 {
            let Some((id, payload)) = self.payloads.pop_last() else {
                break;
            };
            self.bytes -= id.len() + payload.len();
            self.end = Some(id);
        }
    }

    /// Returns whether the cache can answer a read that starts after the given ID.
    fn covers(&self, prefix: &str, after: &str) -> bool {
        let has_more = || {
            self.payloads
                .keys()
                .next_back()
                .is_some_and(|last| &**last > after)
        };
        self.prefix == prefix && *self.after <= *after && (self.end.is_none() || has_more())
    }

    fn list(&self, after: &str, limit: usize) -> Vec<ReadBackMessage> {
        let after = (std::ops::Bound::Excluded(after), std::ops::Bound::Unbounded);
        let entries = self.payloads.range::<str, _>(after).take(limit);
        entries
            .map(|(id, payload)| ReadBackMessage::new(id.clone(), payload.clone()))
            .collect()
    }
}

#[cfg(test)]
mod tests {
    use lapin::BasicProperties;

    use super::*;

    fn put(cache: &mut QueueScanCache, id: &str, payload: &str) {
        cache.put(AmqpDelivery {
            properties: BasicProperties::default().with_message_id(id.into()),
            data: payload.as_bytes().to_vec(),
            ..AmqpDelivery::default()
        });
    }

    #[test]
    fn last_message_per_id_wins_at_any_cache_size() {
        for capacity in [1, 12, usize::MAX] {
            let (mut after, mut messages) = (String::new(), Vec::new());
            loop {
                let mut cache = QueueScanCache::new("w/", &after, capacity);
                for (id, payload) in [
                    ("w/3", "old"),
                    ("v/1", "other"),
                    ("w/1", "one"),
                    ("w/3", "new"),
                    ("w/2", "two"),
                ] {
                    put(&mut cache, id, payload);
                }
                while cache.covers("w/", &after) {
                    let Some(next) = cache.list(&after, 1).pop() else {
                        break;
                    };
                    after = next.id.to_string();
                    messages.push(next);
                }
                if cache.end.is_none() {
                    break;
                }
            }
            let expected = [("w/1", "one"), ("w/2", "two"), ("w/3", "new")];
            let expected = expected.map(|(id, payload)| ReadBackMessage::new(id, payload));
            assert_eq!(messages, expected, "capacity: {capacity} bytes");
        }
    }
}
