//! Reads without a consumer group. Hermod tracks its position in each stream, and the server stores
//! no state.

use hermod_sdk::ConnectorError;

use super::{
    config::RedisLossPolicy,
    cursor::RedisStreamCursor,
    fetch::{BLOCK_TIMEOUT, FetchedRedisEntries, handle_loss},
};
use crate::redis::{
    client::RedisConnection,
    entry::{expect_array, parse_xread_reply, unexpected_reply},
    error::into_result,
    protocol::{RedisPipeline, RespValue, cmd},
    stream_info::parse_stream_info,
};

/// The streams being read and the position in each.
#[derive(Clone, Debug)]
pub(crate) struct RedisStandaloneReader {
    pub(crate) cursors: Vec<RedisStreamCursor>,
    pub(crate) on_loss: RedisLossPolicy,
    /// Number of unread entries on the server, if known.
    pub(crate) backlog: Option<u64>,
    /// Description of the most recent loss.
    pub(crate) last_loss: Option<String>,
}

impl RedisStandaloneReader {
    /// Waits for entries and returns them along with the updated state.
    pub(crate) async fn fetch(
        mut self,
        connection: RedisConnection,
        count: usize,
    ) -> Result<(Self, FetchedRedisEntries), ConnectorError> {
        loop {
            let fetched = self.read_and_verify(&connection, count).await?;
            if !fetched.is_empty() {
                return Ok((self, fetched));
            }
            let command = self.command(count, true);
            let time_limit = BLOCK_TIMEOUT + connection.timeout();
            let reply = connection
                .query_with_timeout(command, "reading", time_limit)
                .await?;
            let reply = reply.map_err(|error_reply| error_reply.to_error("reading"))?;
            let fetched = self.parse_entries(reply)?;
            if !fetched.is_empty() {
                return Ok((self, fetched));
            }
        }
    }

    /// Returns a copy of the reader, advanced past the given entries.
    pub(crate) fn advanced_past(&self, fetched: &FetchedRedisEntries) -> Self {
        let mut reader = self.clone();
        for (index, entries) in fetched {
            for entry in entries {
                reader.cursors[*index].advance(entry.id);
            }
        }
        reader
    }

    fn command(&self, count: usize, block: bool) -> RedisPipeline {
        let mut command = cmd("XREAD");
        command.arg("COUNT").number(count);
        if block {
            command.arg("BLOCK").number(BLOCK_TIMEOUT.as_millis());
        }
        command.arg("STREAMS");
        for cursor in &self.cursors {
            command.arg(&cursor.stream);
        }
        for cursor in &self.cursors {
            command.arg(cursor.id.to_string());
        }
        command
    }

    /// Reads the available entries and the state of the streams in one transaction, so that nothing
    /// can be trimmed in between.
    pub(crate) async fn read_and_verify(
        &mut self,
        connection: &RedisConnection,
        count: usize,
    ) -> Result<FetchedRedisEntries, ConnectorError> {
        let mut commands = RedisPipeline::default();
        commands.cmd("MULTI");
        for cursor in &self.cursors {
            commands.cmd("XINFO").arg("STREAM").arg(&cursor.stream);
        }
        commands.append(self.command(count, false)).cmd("EXEC");
        let mut replies = connection.pipeline(commands, "reading").await?;
        let exec_reply = replies.pop().ok_or_else(unexpected_reply)?;
        // A command that fails to queue has its own error reply.
        for reply in replies {
            reply.map_err(|error_reply| error_reply.to_error("reading"))?;
        }
        let mut replies =
            expect_array(exec_reply.map_err(|error_reply| error_reply.to_error("reading"))?)?;
        let read_reply = replies.pop().ok_or_else(unexpected_reply)?;
        let mut backlog = Some(0);
        let mut cursor_moved = false;
        for (cursor, info) in self.cursors.iter_mut().zip(replies) {
            let info = parse_stream_info(into_result(info))?;
            let previous_id = cursor.id;
            if connection.can_fail_over() && info.is_some_and(|info| cursor.follow_failover(&info))
            {
                tracing::warn!(stream = %cursor.stream, "after a failover, the primary lacks entries that were already read; reading continues");
            }
            if let Some(loss) = cursor.detect_loss(info.as_ref()) {
                self.last_loss = Some(handle_loss(loss, self.on_loss)?);
            }
            cursor_moved |= cursor.id != previous_id;
            let added = info.map_or(Some(0), |info| info.added);
            backlog = backlog
                .zip(added)
                .zip(cursor.number)
                .map(|((backlog, added), number)| backlog + added.saturating_sub(number));
        }
        self.backlog = backlog;
        if cursor_moved {
            // The entries were read from a position that no longer exists.
            return Ok(FetchedRedisEntries::new());
        }
        let read_reply =
            into_result(read_reply).map_err(|error_reply| error_reply.to_error("reading"))?;
        self.parse_entries(read_reply)
    }

    fn parse_entries(&mut self, reply: RespValue) -> Result<FetchedRedisEntries, ConnectorError> {
        let mut fetched = FetchedRedisEntries::new();
        for (name, entry_list) in parse_xread_reply(reply)? {
            let cursors = self.cursors.iter();
            let mut cursors = cursors.enumerate();
            let found = cursors.find(|(_, cursor)| cursor.stream.as_bytes() == name);
            let index = found.ok_or_else(unexpected_reply)?.0;
            fetched.push((index, entry_list.entries));
        }
        Ok(fetched)
    }
}
