//! Searches the messages retained in a workflow's buffer, newest first, and resends them.

use std::ops::Range;

use hermod_model::operations::MessagePreview;
use hermod_sdk::Text;
use hermod_wal::{
    AppendTicket, Batch, Log, LogReadLimit, LogStreamInfo, LogStreamRecord, ReadVisibility, Seq,
    StreamId,
};
use memchr::memmem::Finder;

use super::{pipeline::Workflow, resend_target::ResendTargets};
use crate::{
    buffer::{orphaned::stream_of, seek},
    dead_letter::ReplayBuffer,
    plan::stores_rows,
    primitives::clock,
    storage::{
        envelope::{self, MessageEnvelope, ReplayInfo, RowSchemaEncoding},
        epoch,
        kept::{self, KeptRecord},
        log::{DataLog, LogError},
        resend_mark::ResendMark,
        row_records::RowRecords,
        row_schemas::BufferRowSchemas,
    },
};

/// Number of records per read.
const CHUNK: u64 = 256;

/// Maximum bytes scanned per request (I9). The caller continues from the returned sequence number.
const SCAN_BYTES_MAX: usize = 64 << 20;

/// Bytes previewed per message. A text search returns more, because the match may lie beyond this
/// limit.
const PREVIEW_BYTES: usize = 4 << 10;

/// Selects messages in a buffer.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct BrowseFilter {
    /// Exclusive upper bound on the sequence number.
    pub before: Option<u64>,
    /// Inclusive lower bound on the ingest time, in milliseconds since the Unix epoch.
    pub from_ms: Option<i64>,
    /// Exclusive upper bound on the ingest time.
    pub until_ms: Option<i64>,
    /// Text that the message ID, key or payload must contain.
    pub contains: Option<String>,
    /// Maximum number of messages to return.
    pub limit: usize,
    /// Whether to return more than a short preview of each message.
    pub is_whole: bool,
}

/// A message retained in a buffer.
#[derive(Clone, Debug)]
pub struct BufferedMessage {
    /// Sequence number, as used by sink cursors.
    pub seq: u64,
    /// The message as it was ingested.
    pub message: MessagePreview,
}

/// One page of search results.
#[derive(Clone, Debug, Default)]
pub struct BrowsePage {
    /// Matching messages, newest first.
    pub messages: Vec<BufferedMessage>,
    /// Exclusive upper bound for the next page, or `None` on the last page.
    pub next: Option<u64>,
    /// Lowest sequence number within the time range.
    pub first: u64,
    /// Ingest time of the oldest retained message, in milliseconds since the Unix epoch.
    pub oldest_ms: Option<i64>,
    /// The epoch that the sequence numbers belong to.
    pub epoch: u64,
}

/// Searches the buffer of a workflow owned by this node, whether or not it is running. Returns
/// `None` if the workflow has no buffer in the log.
pub fn browse(log: &Log, workflow: &str, filter: &BrowseFilter) -> Option<BrowsePage> {
    let (name, stream) = stream_of(log, workflow)?;
    let bounds = log.bounds(stream)?;
    let (first, end) = (bounds.first.0, bounds.durable.0);
    let seq_at = |at_ms| seek::first_at(log, stream, first..end, at_ms);
    let low = filter.from_ms.map_or(first, seq_at);
    let high = filter.until_ms.map_or(end, seq_at);
    let mut high = filter.before.map_or(high, |before| before.min(high));
    let kept = kept::streams(log, &name);
    let search = BufferSearch {
        log,
        row_schemas: BufferRowSchemas::new(log.clone(), name.into()),
        rows: RowRecords::new(log, stream),
        finder: filter.contains.as_deref().map(Finder::new),
        full_preview: filter.is_whole,
    };
    let mut page = BrowsePage {
        first: low,
        epoch: epoch::latest(log, workflow),
        oldest_ms: (first < end)
            .then(|| seek::time_at(log, stream, first))
            .flatten(),
        ..BrowsePage::default()
    };
    let mut bytes_scanned = 0;
    while high > low && page.messages.len() < filter.limit && bytes_scanned < SCAN_BYTES_MAX {
        let from = high.saturating_sub(CHUNK).max(low);
        let mut chunk = search.read(stream, from..high, Some, &mut bytes_scanned);
        chunk.reverse();
        let remaining = filter.limit - page.messages.len();
        high = match chunk.get(remaining.saturating_sub(1)) {
            Some(last) if chunk.len() > remaining => last.seq,
            _ => from,
        };
        chunk.truncate(remaining);
        page.messages.extend(chunk);
    }
    page.next = (high > low).then_some(high);

    if page.next.is_none() && low == first {
        page.next = kept.iter().rev().find_map(|stream| {
            search.add_kept(stream, high, filter, &mut page.messages, &mut bytes_scanned)
        });
    }
    Some(page)
}

struct BufferSearch<'a> {
    log: &'a Log,
    row_schemas: BufferRowSchemas,
    rows: RowRecords<'a>,
    finder: Option<Finder<'a>>,
    full_preview: bool,
}

impl BufferSearch<'_> {
    /// Adds matches from before a sequence number that compaction has kept. Returns where the next page
    /// begins, if this one is full.
    fn add_kept(
        &self,
        stream: &LogStreamInfo,
        before: u64,
        filter: &BrowseFilter,
        messages: &mut Vec<BufferedMessage>,
        bytes_scanned: &mut usize,
    ) -> Option<u64> {
        let times = filter.from_ms.unwrap_or(i64::MIN)..filter.until_ms.unwrap_or(i64::MAX);
        let select = |record: LogStreamRecord| {
            let kept = KeptRecord::decode(&record.payload).ok()?;
            let ingested = envelope::read_ingest_time(&kept.envelope)?;
            times.contains(&ingested.ms).then_some(LogStreamRecord {
                seq: Seq(kept.seq),
                payload: kept.envelope,
            })
        };

        let mut high = kept::position_of(self.log, stream, before);
        while high > stream.first.0 {
            if *bytes_scanned >= SCAN_BYTES_MAX {
                let last = kept::seq_at(self.log, stream, high - 1..stream.next.0);
                return Some(last.map_or(before, |last| last + 1));
            }

            let from = high.saturating_sub(CHUNK).max(stream.first.0);
            let chunk = self.read(stream.id, from..high, select, bytes_scanned);
            for message in chunk.into_iter().rev() {
                if messages.len() >= filter.limit {
                    return Some(message.seq + 1);
                }
                messages.push(message);
            }
            high = from;
        }
        None
    }

    /// Reads the matching messages in a range of a stream, in order. `select` returns a record as the
    /// buffer would have it. Skips damaged records, which the workflow has already reported.
    fn read(
        &self,
        stream: StreamId,
        seqs: Range<u64>,
        select: impl Fn(LogStreamRecord) -> Option<LogStreamRecord>,
        bytes_scanned: &mut usize,
    ) -> Vec<BufferedMessage> {
        let mut messages = Vec::new();
        let mut next = seqs.start;
        while next < seqs.end {
            let limit = LogReadLimit {
                records: (seqs.end - next) as usize,
                bytes: 8 << 20,
            };
            let records = self
                .log
                .read(stream, Seq(next), limit, ReadVisibility::Durable);
            let Ok(records) = records else {
                next += 1;
                continue;
            };
            let Some(last) = records.last() else { break };
            next = last.seq.0 + 1;
            let records = records.into_iter().filter_map(&select).collect();
            for record in self.rows.resolve(records, &self.row_schemas) {
                *bytes_scanned += record.payload.len();
                let is_match = self.is_match(&record.payload);
                let decoded = is_match.then(|| {
                    envelope::decode(&record.payload, &|id| self.row_schemas.find(id)).ok()
                });
                if let Some(MessageEnvelope { mut message, .. }) = decoded.flatten() {
                    ResendMark::take(&mut message);
                    messages.push(BufferedMessage {
                        seq: record.seq.0,
                        message: MessagePreview::of(&message, self.preview_bytes()),
                    });
                }
            }
        }
        messages
    }

    fn preview_bytes(&self) -> usize {
        if self.full_preview || self.finder.is_some() {
            MessagePreview::BYTES_MAX
        } else {
            PREVIEW_BYTES
        }
    }

    /// Returns whether the raw record contains the search text. The ID, key and payload are stored
    /// verbatim.
    fn is_match(&self, record: &[u8]) -> bool {
        let finder = self.finder.as_ref();
        finder.is_none_or(|finder| finder.find(record).is_some())
    }
}

/// Selects retained messages to resend.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ResendRequest {
    /// Half-open range of sequence numbers.
    pub seqs: (u64, u64),
    /// Text that a message must contain.
    pub contains: Option<String>,
    /// Sinks to resend to.
    pub sinks: Vec<Text>,
}

/// Tests whether a message contains a string.
pub(super) type TextMatcher = fn(&MessagePreview, &str) -> bool;

impl Workflow {
    /// Appends retained messages to the buffer again, unchanged, and returns their count and the
    /// sequence number to continue from. Each call handles a bounded number of messages. Returns
    /// `None` if the workflow retains no messages in the log. A replayed dead letter is left out for
    /// the sinks that it was not meant for.
    ///
    /// The matcher makes the final decision on text matches, because a raw record contains more
    /// than users are shown.
    ///
    /// # Errors
    /// Fails if the log rejects the write, in which case nothing is appended.
    pub async fn resend(
        &self,
        log: &Log,
        request: &ResendRequest,
        matcher: TextMatcher,
    ) -> Result<Option<(u64, Option<u64>)>, LogError> {
        let Some(replay_buffer) = ReplayBuffer::active(log, self.id()) else {
            return Ok(None);
        };
        let reader = ResendReader::new(
            self,
            log,
            &replay_buffer,
            request.clone(),
            request.seqs.0,
            matcher,
        );
        let read = tokio::task::spawn_blocking(move || reader.read());
        let ResendSlice { replays, next, .. } = read.await.unwrap_or_default();
        if !replays.is_empty() {
            let data_log = DataLog::new(log.clone());
            let enqueued = data_log.enqueue(|| {
                let mut batch = Batch::new();
                append_resent(log, &replay_buffer, &replays, &mut batch);
                batch
            });
            finish_resend(log, &replay_buffer, enqueued.await?, replays.len()).await?;
        }
        Ok(Some((replays.len() as u64, next)))
    }
}

/// Adds resent messages to a batch.
pub(super) fn append_resent(
    log: &Log,
    buffer: &ReplayBuffer,
    messages: &[(hermod_sdk::Message, ReplayInfo)],
    batch: &mut Batch,
) {
    for (message, replay) in messages {
        batch.append_with(buffer.stream(), |out| {
            envelope::encode(message, Some(replay), RowSchemaEncoding::Inline, out);
        });
    }
    if !messages.is_empty() {
        buffer.record(log, &[], batch);
    }
}

/// Waits until a batch of `count` resent messages is durable, and records where they end.
pub(super) async fn finish_resend(
    log: &Log,
    buffer: &ReplayBuffer,
    ticket: AppendTicket,
    count: usize,
) -> Result<(), LogError> {
    let first = ticket.first(buffer.stream());
    ticket.await?;

    let mut batch = Batch::new();
    if let Some(first) = first {
        buffer.record_end(first.0 + count as u64, &mut batch);
    }
    if !batch.is_empty() {
        // No need to wait: until this write lands, the buffer is assumed to contain replays.
        drop(log.append(batch));
    }
    Ok(())
}

/// Maximum number of bytes resent per call.
const RESEND_BYTES_MAX: usize = 4 << 20;

/// Marks a message, so that it does not overwrite a row whose newer message is not resent (I12).
fn mark_as_resent(
    message: &mut hermod_sdk::Message,
    seq: u64,
    until: u64,
    request: &ResendRequest,
) {
    let mark = match ResendMark::of(message) {
        Some(earlier) => ResendMark {
            followed_until: 0,
            ..earlier
        },
        None => ResendMark {
            original: seq,
            followed_until: if request.contains.is_some() { 0 } else { until },
        },
    };
    mark.put(message);
}

/// The next messages of a resend.
#[derive(Default)]
pub(super) struct ResendSlice {
    pub(super) replays: Vec<(hermod_sdk::Message, ReplayInfo)>,
    /// Number of replayed or resent messages that are meant for none of the sinks.
    pub(super) left_out: u64,
    /// Where to continue, unless the range has ended.
    pub(super) next: Option<u64>,
}

/// Reads the messages to resend, along with their replay targets.
pub(super) struct ResendReader {
    workflow: Text,
    log: Log,
    stream: StreamId,
    row_schemas: BufferRowSchemas,
    request: ResendRequest,
    /// The first sequence number of the whole resend that is still retained.
    first: u64,
    messages_max: usize,
    targets: ResendTargets,
    matcher: TextMatcher,
}

impl ResendReader {
    pub(super) fn new(
        workflow: &Workflow,
        log: &Log,
        buffer: &ReplayBuffer,
        request: ResendRequest,
        first: u64,
        matcher: TextMatcher,
    ) -> Self {
        let runs = workflow.progress().outcomes().runs();
        let row_sinks = workflow.execution_plan().sinks.iter().filter(|sink| {
            stores_rows(&*sink.factory)
                && !sink.factory.terms().keeps_history
                && sink.factory.terms().requests.is_none()
        });
        let retained = log
            .bounds(buffer.stream())
            .map_or(0, |bounds| bounds.first.0);
        Self {
            workflow: workflow.id().clone(),
            log: log.clone(),
            stream: buffer.stream(),
            row_schemas: BufferRowSchemas::new(log.clone(), buffer.name().clone()),
            targets: ResendTargets::new(
                request.sinks.clone(),
                row_sinks.map(|sink| sink.id.clone()).collect(),
                runs,
            ),
            messages_max: workflow.limits().resend_slice,
            first: first.max(retained),
            request,
            matcher,
        }
    }

    /// Blocks on disk I/O.
    pub(super) fn read(&self) -> ResendSlice {
        let Self { log, stream, .. } = self;
        let rows = RowRecords::new(log, *stream);
        let finder = self.request.contains.as_deref().map(Finder::new);
        let now_ms = clock::now_ms();
        let (from, until) = self.request.seqs;
        let bounds = log.bounds(*stream);
        let end = bounds.map_or(until, |bounds| until.min(bounds.next.0));

        let mut next = bounds.map_or(from, |bounds| from.max(bounds.first.0));
        let mut slice = ResendSlice::default();
        let mut left_out_replays = 0;
        let mut bytes = 0;
        let mut bytes_scanned = 0;
        while next < until
            && slice.replays.len() < self.messages_max
            && bytes < RESEND_BYTES_MAX
            && bytes_scanned < SCAN_BYTES_MAX
        {
            let limit = LogReadLimit {
                records: ((until - next) as usize).min(self.messages_max - slice.replays.len()),
                bytes: RESEND_BYTES_MAX,
            };
            let Ok(records) = log.read(*stream, Seq(next), limit, ReadVisibility::Durable) else {
                next += 1;
                continue;
            };
            let Some(last) = records.last() else { break };
            next = last.seq.0 + 1;

            for record in rows.resolve(records, &self.row_schemas) {
                // The rows of a block are larger than the records that the read has counted.
                if bytes >= RESEND_BYTES_MAX {
                    next = record.seq.0;
                    break;
                }
                bytes_scanned += record.payload.len();
                let Some(selected) = self.decode_if_selected(&record.payload, finder.as_ref())
                else {
                    continue;
                };
                let repeats_selection = ResendMark::of(&selected.message)
                    .is_some_and(|mark| mark.original >= self.first);
                let Some(replay) = self
                    .targets
                    .address(record.seq.0, &selected, repeats_selection)
                else {
                    slice.left_out += 1;
                    left_out_replays += u64::from(!repeats_selection);
                    continue;
                };

                bytes += record.payload.len();
                let mut message = selected.message;
                // A resent message must not advance the source position, and counts as ingested now.
                message.position = None;
                message.ingest_time_ms = now_ms;
                mark_as_resent(&mut message, record.seq.0, end, &self.request);
                slice.replays.push((message, replay));
            }
        }

        if left_out_replays > 0 {
            tracing::warn!(
                name: "a resend left out replayed dead letters",
                workflow = %self.workflow, replays = left_out_replays, from, until = next,
                "a resend left out replayed dead letters that belong to other sinks, or whose steps may \
                 have changed; their originals are resent"
            );
        }

        let durable = log.bounds(*stream).map_or(0, |bounds| bounds.durable.0);
        slice.next = (next < until.min(durable)).then_some(next);
        slice
    }

    fn decode_if_selected(
        &self,
        record: &bytes::Bytes,
        finder: Option<&Finder<'_>>,
    ) -> Option<MessageEnvelope> {
        if finder.is_some_and(|finder| finder.find(record).is_none()) {
            return None;
        }

        let decoded = envelope::decode(record, &|id| self.row_schemas.find(id)).ok()?;
        let is_selected = self.request.contains.as_deref().is_none_or(|text| {
            let preview = MessagePreview::of(&decoded.message, MessagePreview::BYTES_MAX);
            (self.matcher)(&preview, text)
        });
        is_selected.then_some(decoded)
    }
}
