//! Reads a stream back, starting at its oldest entry.

use async_trait::async_trait;
use bytes::Bytes;
use hermod_sdk::{ConnectorError, ErrorKind, TargetScan};

use super::config::{RedisFields, RedisSinkConfig};
use crate::redis::{
    client::RedisConnection,
    entry::{RedisEntryId, RedisEntryList},
    protocol::cmd,
};

/// Number of entries per request.
const PAGE_SIZE: usize = 500;

/// A scan of a stream, up to the entry that was last when the scan started.
pub(crate) struct RedisStreamScan {
    connection: RedisConnection,
    stream: String,
    last_read: RedisEntryId,
    end: RedisEntryId,
}

impl RedisStreamScan {
    pub(crate) async fn open(config: &RedisSinkConfig) -> Result<Self, ConnectorError> {
        let stream = config.route().ok().and_then(|route| route.fixed());
        let stream = stream.filter(|_| config.fields == RedisFields::Message);
        let stream = stream.ok_or_else(|| {
            let message =
                "the sink does not write whole messages to a single stream, so they cannot be read back";
            ConnectorError::new(ErrorKind::Invalid, message)
                .with_remedy("use a `stream` without placeholders and set `fields: message`")
        })?;
        let connection = crate::redis::topology::connect_for(&config.server, &stream).await?;
        let mut last = cmd("XREVRANGE");
        last.arg(&stream)
            .arg("+")
            .arg("-")
            .arg("COUNT")
            .number(1_u64);
        let last =
            RedisEntryList::from_reply(connection.query(last, "reading the stream back").await?)?;
        Ok(Self {
            connection,
            stream,
            last_read: RedisEntryId::ZERO,
            end: last.last_id().unwrap_or(RedisEntryId::ZERO),
        })
    }
}

#[async_trait]
impl TargetScan for RedisStreamScan {
    async fn next(&mut self) -> Result<Vec<Bytes>, ConnectorError> {
        while self.last_read < self.end {
            let mut range = cmd("XRANGE");
            // The range includes the last entry read, because older versions do not support
            // exclusive ranges.
            range.arg(&self.stream).arg(self.last_read.to_string());
            range
                .arg(self.end.to_string())
                .arg("COUNT")
                .number(PAGE_SIZE + 1);
            let mut entry_list = RedisEntryList::from_reply(
                self.connection
                    .query(range, "reading the stream back")
                    .await?,
            )?;
            entry_list.entries.retain(|entry| entry.id > self.last_read);
            // Entries trimmed since the scan started are skipped.
            self.last_read = entry_list.last_id().unwrap_or(self.end);
            let fields = entry_list
                .entries
                .into_iter()
                .flat_map(|entry| entry.fields);
            let payloads = fields.filter(|(name, _)| name == "payload");
            let payloads: Vec<Bytes> = payloads.map(|(_, payload)| payload).collect();
            if !payloads.is_empty() {
                return Ok(payloads);
            }
        }
        Ok(Vec::new())
    }
}
