//! A stream's state on the server, as reported by `XINFO STREAM`.

use hermod_sdk::ConnectorError;

use super::{
    entry::{RedisEntryId, expect_array, text, unexpected_reply},
    error::RedisErrorReply,
    protocol::RespValue,
};

/// A parsed `XINFO STREAM` reply.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct RedisStreamInfo {
    pub(crate) length: u64,
    /// ID of the last entry added, even if it has since been deleted.
    pub(crate) newest: RedisEntryId,
    /// Total number of entries ever added (Redis 7.0 and later).
    pub(crate) added: Option<u64>,
    /// Highest ID that was explicitly deleted. Trimming does not affect it.
    pub(crate) max_deleted: RedisEntryId,
    /// ID of the oldest entry; zero if the stream is empty or the server is older than 7.0.
    pub(crate) oldest: RedisEntryId,
}

impl RedisStreamInfo {
    pub(crate) fn from_reply(reply: RespValue) -> Result<Self, ConnectorError> {
        let mut info = Self::default();
        let mut parts = expect_array(reply)?.into_iter();
        while let (Some(name), Some(value)) = (parts.next(), parts.next()) {
            let number = match value {
                RespValue::Int(number) => u64::try_from(number).ok(),
                _ => None,
            };
            match text(&name) {
                Some("length") => info.length = number.ok_or_else(unexpected_reply)?,
                Some("entries-added") => info.added = number,
                Some("last-generated-id") => info.newest = RedisEntryId::from_reply(&value)?,
                Some("recorded-first-entry-id") => info.oldest = RedisEntryId::from_reply(&value)?,
                Some("max-deleted-entry-id") => {
                    info.max_deleted = RedisEntryId::from_reply(&value)?;
                }
                _ => {}
            }
        }
        Ok(info)
    }
}

/// Parses an `XINFO STREAM` reply. Returns `None` if the stream does not exist.
pub(crate) fn parse_stream_info(
    reply: Result<RespValue, RedisErrorReply>,
) -> Result<Option<RedisStreamInfo>, ConnectorError> {
    match reply {
        Ok(reply) => RedisStreamInfo::from_reply(reply).map(Some),
        Err(error_reply) if error_reply.detail.contains("no such key") => Ok(None),
        Err(error_reply) => Err(error_reply.to_error("inspecting a stream")),
    }
}
