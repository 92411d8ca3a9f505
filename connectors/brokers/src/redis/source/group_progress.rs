//! Compares how far a consumer group has read with what its stream still has.

use hermod_sdk::ConnectorError;

use crate::redis::{
    entry::{RedisEntryId, expect_array, text, unexpected_reply},
    error::RedisErrorReply,
    protocol::RespValue,
    stream_info::RedisStreamInfo,
};

/// A group's part of an `XINFO GROUPS` reply.
#[derive(Clone, Copy, Debug)]
pub(super) struct GroupProgress {
    pub(super) last_delivered: RedisEntryId,
    /// Number of entries ever added up to that one, if the server knows (Redis 7.0 and later).
    entries_read: Option<u64>,
}

impl GroupProgress {
    /// Finds a group in the reply. Returns `None` if it or its stream does not exist.
    pub(super) fn find(
        reply: Result<RespValue, RedisErrorReply>,
        group: &str,
    ) -> Result<Option<Self>, ConnectorError> {
        let groups = match reply {
            Ok(groups) => expect_array(groups)?,
            Err(error_reply) if error_reply.detail.contains("no such key") => return Ok(None),
            Err(error_reply) => return Err(error_reply.to_error("looking up the consumer group")),
        };
        let Some(info) = groups
            .iter()
            .find(|info| field(info, "name").and_then(text) == Some(group))
        else {
            return Ok(None);
        };

        let last_delivered = field(info, "last-delivered-id").ok_or_else(unexpected_reply)?;
        Ok(Some(Self {
            last_delivered: RedisEntryId::from_reply(last_delivered)?,
            entries_read: match field(info, "entries-read") {
                Some(RespValue::Int(count)) => u64::try_from(*count).ok(),
                _ => None,
            },
        }))
    }
}

/// Looks up a value in a flat array of alternating names and values.
fn field<'a>(info: &'a RespValue, name: &str) -> Option<&'a RespValue> {
    info.as_array()?
        .chunks(2)
        .find(|pair| text(&pair[0]) == Some(name))?
        .get(1)
}

/// Detects entries that were trimmed before any consumer of the group received them.
#[derive(Clone, Debug, Default)]
pub(super) struct GroupLossDetector {
    /// How far the server's count lagged when the group last caught up. Older servers miss trimmed
    /// entries, and those that were read before a failover.
    uncounted: u64,
}

impl GroupLossDetector {
    /// Describes the loss, if there is one. `info` must not be newer than `progress`.
    pub(super) fn detect(
        &mut self,
        stream: &str,
        info: &RedisStreamInfo,
        progress: GroupProgress,
    ) -> Option<String> {
        let id = progress.last_delivered;
        let added = info.added?;
        let read = progress.entries_read?;
        if id == info.newest {
            self.uncounted = added.saturating_sub(read);
        }

        let has_delivered_entries = info.length > 0 && info.oldest <= id;
        // An explicit deletion is intentional, and makes the counts meaningless.
        if id >= info.newest || has_delivered_entries || info.max_deleted > id {
            return None;
        }

        let lost = added.saturating_sub(info.length + read + self.uncounted);
        (lost > 0).then(|| format!("{lost} entries of stream `{stream}` after `{id}` were trimmed before they were read"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Checks a group that has read up to entry 5, of which the server has counted only 3.
    fn detect(detector: &mut GroupLossDetector, oldest: u64, newest: u64) -> Option<String> {
        let id = |number: u64| format!("{number}-0").parse().unwrap();
        let info = RedisStreamInfo {
            length: newest - oldest + 1,
            newest: id(newest),
            added: Some(newest),
            oldest: id(oldest),
            ..RedisStreamInfo::default()
        };
        let progress = GroupProgress {
            last_delivered: id(5),
            entries_read: Some(3),
        };
        detector.detect("orders", &info, progress)
    }

    #[test]
    fn entries_that_the_server_did_not_count_are_not_lost() {
        let mut detector = GroupLossDetector::default();
        assert_eq!(detect(&mut detector, 1, 5), None);
        assert_eq!(detect(&mut detector, 6, 10), None);
        assert!(
            detect(&mut detector, 9, 10)
                .unwrap()
                .starts_with("3 entries")
        );
    }
}
