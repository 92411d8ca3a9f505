//! Reads through a consumer group, where the server tracks each consumer's pending entries until
//! they are acknowledged.
//!
//! This consumer's pending entries from its previous run come first, then entries abandoned by
//! other consumers, then new entries.

use std::{
    collections::{HashSet, VecDeque},
    time::{Duration, Instant},
};

use hermod_sdk::ConnectorError;

use super::{
    config::{RedisLossPolicy, RedisSourceConfig},
    fetch::{BLOCK_TIMEOUT, FetchedRedisEntries, handle_loss},
    group_progress::{GroupLossDetector, GroupProgress},
};
use crate::redis::{
    client::RedisConnection,
    entry::{
        RedisEntryId, RedisEntryList, RedisStreamEntry, expect_array, parse_xread_reply,
        unexpected_reply,
    },
    protocol::{RedisPipeline, RespValue, cmd},
    stream_info::{RedisStreamInfo, parse_stream_info},
};

/// Maximum number of entries per `XACK`.
const ACK_BATCH_MAX: usize = 1000;

/// Consumer group state for one stream.
#[derive(Clone, Debug)]
pub(crate) struct GroupStreamState {
    pub(crate) stream: String,
    /// Cursor for rereading this consumer's pending entries. `None` once all have been read.
    pending_cursor: Option<RedisEntryId>,
    /// Cursor for claiming abandoned entries. `None` between claim rounds.
    claim_cursor: Option<RedisEntryId>,
    losses: GroupLossDetector,
}

/// The state needed to fetch entries as a group member.
#[derive(Clone, Debug)]
pub(crate) struct RedisGroupConsumer {
    pub(crate) name: String,
    pub(crate) consumer: String,
    pub(crate) streams: Vec<GroupStreamState>,
    pub(crate) claim_idle: Duration,
    next_claim: Instant,
    /// Number of entries that were deleted from their stream while pending.
    pub(crate) removed: u64,
    pub(crate) on_loss: RedisLossPolicy,
    /// Description of the most recent loss of entries that no consumer had received.
    pub(crate) last_loss: Option<String>,
}

/// Entries that were trimmed before the group received them.
struct GroupGap {
    stream: String,
    info: RedisStreamInfo,
    progress: GroupProgress,
    description: String,
}

impl RedisGroupConsumer {
    pub(crate) fn new(name: String, consumer: String, config: &RedisSourceConfig) -> Self {
        let stream_state = |stream| GroupStreamState {
            stream,
            pending_cursor: Some(RedisEntryId::ZERO),
            claim_cursor: None,
            losses: GroupLossDetector::default(),
        };
        Self {
            name,
            consumer,
            streams: config.streams().into_iter().map(stream_state).collect(),
            claim_idle: Duration::from_millis(config.claim_idle_ms),
            next_claim: Instant::now(),
            removed: 0,
            on_loss: config.on_loss,
            last_loss: None,
        }
    }

    /// Waits for entries and returns them, possibly none, along with the updated state.
    pub(crate) async fn fetch(
        mut self,
        connection: RedisConnection,
        count: usize,
    ) -> Result<(Self, FetchedRedisEntries), ConnectorError> {
        let pending = self.read_pending(&connection, count).await?;
        if !pending.is_empty() {
            return Ok((self, pending));
        }
        let abandoned = self.claim_idle_entries(&connection, count).await?;
        if !abandoned.is_empty() {
            return Ok((self, abandoned));
        }
        self.check_for_loss(&connection).await?;

        let wait = BLOCK_TIMEOUT.min(self.next_claim.saturating_duration_since(Instant::now()));
        let mut command = self.command(count, Some(wait.max(Duration::from_millis(1))));
        command.arg("STREAMS");
        for stream_state in &self.streams {
            command.arg(&stream_state.stream);
        }
        for _ in &self.streams {
            command.arg(">");
        }
        let reply =
            connection.query_with_timeout(command, "reading", BLOCK_TIMEOUT + connection.timeout());
        let reply = reply
            .await?
            .map_err(|error_reply| error_reply.to_error("reading"))?;
        let mut fetched = FetchedRedisEntries::new();
        for (name, entry_list) in parse_xread_reply(reply)? {
            fetched.push((self.stream_index(&name)?, entry_list.entries));
        }
        Ok((self, fetched))
    }

    /// Applies `on_loss` before new entries are read, which would move the group past the gap.
    async fn check_for_loss(&mut self, connection: &RedisConnection) -> Result<(), ConnectorError> {
        for gap in self.find_gaps(connection).await? {
            if self.last_loss.as_ref() != Some(&gap.description) {
                self.last_loss = Some(handle_loss(gap.description, self.on_loss)?);
            }
        }
        Ok(())
    }

    /// Has the server count the lost entries as read, or the next start would find their gap again.
    /// Returns whether entries follow a gap.
    pub(crate) async fn skip_gaps(
        &mut self,
        connection: &RedisConnection,
    ) -> Result<bool, ConnectorError> {
        let mut has_entries = false;
        for gap in self.find_gaps(connection).await? {
            let GroupGap { info, progress, .. } = gap;
            let last = if info.length == 0 {
                info.newest
            } else {
                progress.last_delivered
            };
            let mut command = cmd("XGROUP");
            command
                .arg("SETID")
                .arg(&gap.stream)
                .arg(&self.name)
                .arg(last.to_string());
            command
                .arg("ENTRIESREAD")
                .number(info.added.unwrap_or(0).saturating_sub(info.length));
            connection.query(command, "skipping a gap").await?;

            has_entries |= info.length > 0;
            self.last_loss = Some(handle_loss(gap.description, RedisLossPolicy::Continue)?);
        }
        Ok(has_entries)
    }

    async fn find_gaps(
        &mut self,
        connection: &RedisConnection,
    ) -> Result<Vec<GroupGap>, ConnectorError> {
        let mut commands = RedisPipeline::default();
        for state in &self.streams {
            commands.cmd("XINFO").arg("STREAM").arg(&state.stream);
            commands.cmd("XINFO").arg("GROUPS").arg(&state.stream);
        }
        let mut replies = connection.pipeline(commands, "reading").await?.into_iter();
        let mut next_reply = || replies.next().ok_or_else(unexpected_reply);

        let mut gaps: Vec<GroupGap> = Vec::new();
        for state in &mut self.streams {
            let info = parse_stream_info(next_reply()?)?;
            let progress = GroupProgress::find(next_reply()?, &self.name)?;
            if let Some((info, progress)) = info.zip(progress)
                && let Some(description) = state.losses.detect(&state.stream, &info, progress)
            {
                gaps.push(GroupGap {
                    stream: state.stream.clone(),
                    info,
                    progress,
                    description,
                });
            }
        }
        Ok(gaps)
    }

    fn stream_index(&self, name: &[u8]) -> Result<usize, ConnectorError> {
        let mut states = self.streams.iter();
        let index = states.position(|stream_state| stream_state.stream.as_bytes() == name);
        index.ok_or_else(unexpected_reply)
    }

    fn command(&self, count: usize, wait: Option<Duration>) -> RedisPipeline {
        let mut command = cmd("XREADGROUP");
        command.arg("GROUP").arg(&self.name).arg(&self.consumer);
        command.arg("COUNT").number(count);
        if let Some(wait) = wait {
            command.arg("BLOCK").number(wait.as_millis());
        }
        command
    }

    /// Returns this consumer's pending entries from its previous run.
    async fn read_pending(
        &mut self,
        connection: &RedisConnection,
        count: usize,
    ) -> Result<FetchedRedisEntries, ConnectorError> {
        let mut fetched = FetchedRedisEntries::new();
        for index in 0..self.streams.len() {
            while let Some(cursor) = self.streams[index].pending_cursor {
                let mut command = self.command(count, None);
                command.arg("STREAMS").arg(&self.streams[index].stream);
                command.arg(cursor.to_string());
                let reply = connection.query(command, "reading pending entries").await?;
                let entry_list = parse_xread_reply(reply)?
                    .pop()
                    .map(|(_, entry_list)| entry_list);
                let entry_list = entry_list.unwrap_or_default();
                self.streams[index].pending_cursor = entry_list.last_id();
                self.acknowledge_deleted(connection, index, &entry_list.removed)
                    .await?;
                if !entry_list.entries.is_empty() {
                    fetched.push((index, entry_list.entries));
                    break;
                }
            }
        }
        Ok(fetched)
    }

    /// Claims entries abandoned by other consumers, or by this one when a reply was lost.
    async fn claim_idle_entries(
        &mut self,
        connection: &RedisConnection,
        count: usize,
    ) -> Result<FetchedRedisEntries, ConnectorError> {
        if Instant::now() >= self.next_claim {
            self.next_claim = Instant::now() + self.claim_idle;
            for stream_state in &mut self.streams {
                stream_state.claim_cursor = Some(RedisEntryId::ZERO);
            }
        }
        let mut fetched = FetchedRedisEntries::new();
        for index in 0..self.streams.len() {
            while let Some(cursor) = self.streams[index].claim_cursor {
                let mut command = cmd("XAUTOCLAIM");
                command.arg(&self.streams[index].stream).arg(&self.name);
                command
                    .arg(&self.consumer)
                    .number(self.claim_idle.as_millis());
                command.arg(cursor.to_string()).arg("COUNT").number(count);
                let reply = connection
                    .try_query(command, "claiming idle entries")
                    .await?;
                let reply = match reply {
                    Ok(reply) => reply,
                    // `XAUTOCLAIM` requires Redis 6.2; older servers get no claiming.
                    Err(error_reply) if error_reply.detail.contains("unknown command") => {
                        self.streams[index].claim_cursor = None;
                        break;
                    }
                    Err(error_reply) => return Err(error_reply.to_error("claiming idle entries")),
                };
                let (next, entry_list, removed) = parse_autoclaim_reply(reply)?;
                self.streams[index].claim_cursor = (next != RedisEntryId::ZERO).then_some(next);
                // Redis 7.0 and later drop these from the pending list automatically.
                self.record_removed(index, &removed);
                self.acknowledge_deleted(connection, index, &entry_list.removed)
                    .await?;
                if !entry_list.entries.is_empty() {
                    fetched.push((index, entry_list.entries));
                    break;
                }
            }
        }
        Ok(fetched)
    }

    /// Acknowledges pending entries that are no longer in the stream.
    async fn acknowledge_deleted(
        &mut self,
        connection: &RedisConnection,
        index: usize,
        removed: &[RedisEntryId],
    ) -> Result<(), ConnectorError> {
        self.record_removed(index, removed);
        acknowledge(connection, &self.name, &self.streams[index].stream, removed).await
    }

    fn record_removed(&mut self, index: usize, removed: &[RedisEntryId]) {
        let (Some(first), Some(last)) = (removed.first(), removed.last()) else {
            return;
        };
        self.removed += removed.len() as u64;
        let (stream, count) = (&self.streams[index].stream, removed.len());
        tracing::warn!(
            "{count} entries of stream `{stream}` between `{first}` and `{last}` were trimmed \
             or deleted before they were delivered"
        );
    }
}

/// Parses an `XAUTOCLAIM` reply into the next cursor, the claimed entries and the IDs of deleted
/// entries.
fn parse_autoclaim_reply(
    reply: RespValue,
) -> Result<(RedisEntryId, RedisEntryList, Vec<RedisEntryId>), ConnectorError> {
    let mut parts = expect_array(reply)?.into_iter();
    let (Some(next), Some(entries)) = (parts.next(), parts.next()) else {
        return Err(unexpected_reply());
    };
    let removed = parts.next().map_or(Ok(Vec::new()), expect_array)?;
    let removed: Result<_, _> = removed.iter().map(RedisEntryId::from_reply).collect();
    Ok((
        RedisEntryId::from_reply(&next)?,
        RedisEntryList::from_reply(entries)?,
        removed?,
    ))
}

async fn acknowledge(
    connection: &RedisConnection,
    group: &str,
    stream: &str,
    ids: &[RedisEntryId],
) -> Result<(), ConnectorError> {
    for ids in ids.chunks(ACK_BATCH_MAX) {
        let mut command = cmd("XACK");
        command.arg(stream).arg(group);
        for id in ids {
            command.arg(id.to_string());
        }
        connection.query(command, "acknowledging").await?;
    }
    Ok(())
}

/// This consumer's pending entries for one stream, in delivery order.
#[derive(Debug, Default)]
pub(crate) struct RedisPendingEntries {
    /// Total number of entries emitted.
    count: u64,
    ids: VecDeque<RedisEntryId>,
    id_set: HashSet<RedisEntryId>,
}

impl RedisPendingEntries {
    /// Registers fetched entries and drops those already pending, which this consumer claimed from
    /// itself.
    pub(crate) fn register(&mut self, entries: &mut Vec<RedisStreamEntry>) {
        entries.retain(|entry| self.id_set.insert(entry.id));
    }

    /// Records that an entry was emitted and returns its sequence number.
    pub(crate) fn record_emitted(&mut self, id: RedisEntryId) -> u64 {
        self.count += 1;
        self.ids.push_back(id);
        self.count
    }

    /// Acknowledges all entries up to a sequence number.
    pub(crate) async fn acknowledge(
        &mut self,
        connection: &RedisConnection,
        group: &str,
        stream: &str,
        up_to: u64,
    ) -> Result<(), ConnectorError> {
        let first = self.count - self.ids.len() as u64;
        let ack_count = usize::try_from(up_to.saturating_sub(first)).unwrap_or(usize::MAX);
        let ack_count = ack_count.min(self.ids.len());
        let ids: Vec<RedisEntryId> = self.ids.iter().take(ack_count).copied().collect();
        acknowledge(connection, group, stream, &ids).await?;
        self.ids.drain(..ack_count);
        for id in ids {
            self.id_set.remove(&id);
        }
        Ok(())
    }
}
