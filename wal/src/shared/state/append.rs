//! Accepts batches. A batch is validated in full before any of it is applied.

use std::sync::Arc;

use bytes::Bytes;

use super::tail::{TailBatch, add_run, rewind_runs};
use super::{LogMemoryState, LogPhase, LogStreamState, RegisterValues};
use crate::batch::Batch;
use crate::format::contents::LogStreamContents;
use crate::format::detached::FrameBytes;
use crate::format::frame::{FrameOp, FrameOpKind, OP_BYTES};
use crate::format::relocation::{PART_BYTES, PARTS_MAX};
use crate::format::span::FrameOpSpan;
use crate::format::table::{StreamTableEntry, register_cost, stream_cost};
use crate::{AppendError, Seq, StreamId};

/// An accepted batch.
#[derive(Debug)]
pub(crate) struct AcceptedBatch {
    pub(crate) lsn: u64,
    pub(crate) firsts: Vec<(StreamId, Seq)>,
    pub(crate) first: Option<(StreamId, Seq)>,
    pub(crate) wake_writer: bool,
}

/// The state that a stream will have after the batch being validated.
#[derive(Clone, Copy, Debug)]
pub(super) struct StagedStream {
    stream: StreamId,
    contents: LogStreamContents,
    exists: bool,
}

/// Returns the payload of a span that consists of a single operation.
fn payload<'a>(buffer: &'a [u8], span: &FrameOpSpan) -> &'a [u8] {
    FrameOp::decode(buffer, span.start as usize).map_or(&[], |op| op.payload(buffer))
}

impl LogMemoryState {
    /// Validates a batch and assigns its LSN and its records' sequence numbers. On error, nothing
    /// has changed.
    pub(crate) fn append(&mut self, batch: Batch) -> Result<AcceptedBatch, AppendError> {
        if batch.reserved {
            return self.accept(batch);
        }
        if self.write_credit == 0 && self.phase == LogPhase::Open {
            return Err(AppendError::Busy);
        }
        let bytes = batch.bytes() as u64;
        let accepted = self.accept(batch)?;
        self.write_credit = self.write_credit.saturating_sub(bytes);
        Ok(accepted)
    }

    fn accept(&mut self, mut batch: Batch) -> Result<AcceptedBatch, AppendError> {
        self.admit(&batch)?;
        let mut staged = std::mem::take(&mut self.scratch);
        staged.clear();
        let result = self.stage(&mut batch, &mut staged);
        if result.is_ok() {
            for stream_state in &staged {
                if let Some(stream) = self.streams.get_mut(&stream_state.stream) {
                    let freed = stream
                        .appended
                        .bytes
                        .saturating_sub(stream_state.contents.bytes);
                    stream.drained_bytes = stream.drained_bytes.saturating_add(freed);
                    stream.appended = stream_state.contents;
                    stream.exists = stream_state.exists;
                }
            }
        }
        self.scratch = staged;
        result?;
        Ok(self.commit(batch))
    }

    fn admit(&mut self, batch: &Batch) -> Result<(), AppendError> {
        match self.phase {
            LogPhase::Open => {}
            LogPhase::Full if batch.reserved => {}
            LogPhase::Full => return Err(AppendError::Full),
            LogPhase::Poisoned => return Err(AppendError::Poisoned),
            LogPhase::Closing | LogPhase::Closed => return Err(AppendError::Closed),
        }
        if let Some(error) = batch.error {
            return Err(error);
        }
        if let Some((stream, next)) = batch.required_next
            && self.stream(stream).map(|stream| stream.appended.next) != Some(next)
        {
            return Err(AppendError::Failed);
        }
        let bytes = batch.bytes();
        let max = if batch.reserved {
            self.limits.reserved_batch
        } else {
            self.limits.batch
        };
        if bytes > max {
            return Err(AppendError::TooLarge { bytes, max });
        }
        let pending = self.tail.pending_bytes;
        if pending > 0 && pending + bytes > self.limits.pending {
            return Err(AppendError::Busy);
        }
        // I8: when running out of space is foreseeable, reject the batch here, before anything is
        // promised.
        if !batch.reserved
            && self
                .remaining_capacity
                .is_some_and(|capacity| (pending + bytes) as u64 > capacity)
        {
            self.phase = LogPhase::Full;
            return Err(AppendError::Full);
        }
        Ok(())
    }

    /// Assigns the records' sequence numbers and checks that every operation is allowed.
    fn stage(&self, batch: &mut Batch, staged: &mut Vec<StagedStream>) -> Result<(), AppendError> {
        let mut growth = 0;
        for span in batch.spans.iter_mut() {
            let stream_state = match span.kind {
                FrameOpKind::Set => {
                    if let Some((name, value)) = FrameOp::register(payload(&batch.buffer, span)) {
                        growth += self.register_growth(name, value.len());
                    }
                    continue;
                }
                FrameOpKind::Unset | FrameOpKind::Close | FrameOpKind::Declare => continue,
                _ => self.staged_stream(span.stream, staged)?,
            };
            match span.kind {
                FrameOpKind::Append => {
                    span.seq = stream_state.contents.next;
                    let bytes = u64::from(span.end - span.start);
                    stream_state.contents.append(span.next(), bytes);
                }
                FrameOpKind::Move => {}
                FrameOpKind::Lose => {
                    let op = FrameOp::decode(&batch.buffer, span.start as usize);
                    if let Some((records, _)) = op.and_then(|op| op.relocation(&batch.buffer, 0)) {
                        stream_state.contents.skip_to(records.next);
                    }
                }
                FrameOpKind::Trim => stream_state.contents.trim(span.seq),
                FrameOpKind::Rewind => stream_state.contents.rewind(span.seq),
                FrameOpKind::Start if !stream_state.contents.is_empty() => {
                    return Err(AppendError::NotEmpty {
                        stream: span.stream,
                    });
                }
                FrameOpKind::Start => stream_state.contents.start(span.seq),
                _ => stream_state.exists = false,
            }
        }
        if growth > 0 && self.table_bytes + growth > self.limits.table {
            return Err(AppendError::TableFull);
        }
        if batch.reserved {
            return Ok(());
        }
        staged
            .iter()
            .try_for_each(|stream_state| self.check_quota(stream_state))
    }

    /// I8: rejects the batch before anything is promised. A stream that is over its quota may still
    /// shrink.
    fn check_quota(&self, stream_state: &StagedStream) -> Result<(), AppendError> {
        let Some(stream) = self.streams.get(&stream_state.stream) else {
            return Ok(());
        };
        let (bytes, old_bytes) = (stream_state.contents.bytes, stream.appended.bytes);
        if let Some(group) = stream.quota_group.as_ref().filter(|_| bytes > old_bytes) {
            self.check_group(group, stream_state.stream, bytes - old_bytes)?;
        }
        match stream.quota_bytes {
            Some(max) if bytes > max && bytes > old_bytes => Err(AppendError::StreamFull {
                stream: stream_state.stream,
                max,
            }),
            _ => Ok(()),
        }
    }

    /// Accepts a batch that relocates durable records, which were read when the streams had the
    /// given rewind marks. Returns `None` if a stream has been rewound since, because other records
    /// may now have those sequence numbers.
    pub(crate) fn append_moved(
        &mut self,
        batch: Batch,
        rewind_marks: &[(StreamId, u64)],
    ) -> Option<Result<AcceptedBatch, AppendError>> {
        let is_unchanged = |(id, mark): &(StreamId, u64)| {
            self.stream(*id)
                .is_some_and(|stream| stream.rewound_by == *mark)
        };
        if !rewind_marks.iter().all(is_unchanged) {
            return None;
        }
        let part_count = |(id, _): &(StreamId, u64)| self.streams[id].durable.relocations.len();
        // Each span can split an existing part in two.
        let growth = batch.spans.len() * 2 * PART_BYTES;
        if self.table_bytes + growth > self.limits.table
            || rewind_marks
                .iter()
                .any(|entry| part_count(entry) > PARTS_MAX)
        {
            return Some(Err(AppendError::TableFull));
        }
        Some(self.accept(batch))
    }

    /// Returns the most bytes and spans that [`append_moved`](Self::append_moved) accepts now.
    pub(crate) fn move_limits(&self) -> (usize, usize) {
        let table_room = self.limits.table.saturating_sub(self.table_bytes);
        (self.limits.batch, table_room / (2 * PART_BYTES))
    }

    /// Returns a stream's rewind mark for [`append_moved`](Self::append_moved), or `None` while a
    /// rewind of it is unresolved.
    pub(crate) fn rewind_mark(&self, id: StreamId) -> Option<u64> {
        let mark = self.stream(id)?.rewound_by;
        (mark <= self.tail.resolved).then_some(mark)
    }

    fn register_growth(&self, name: &str, value_bytes: usize) -> usize {
        match self
            .registers
            .get(name)
            .and_then(|register| register.appended.as_ref())
        {
            Some(value) => value_bytes.saturating_sub(value.len()),
            None => register_cost(name, value_bytes),
        }
    }

    fn staged_stream<'a>(
        &self,
        id: StreamId,
        staged: &'a mut Vec<StagedStream>,
    ) -> Result<&'a mut StagedStream, AppendError> {
        let index = if let Some(index) = staged
            .iter()
            .rposition(|stream_state| stream_state.stream == id)
        {
            index
        } else {
            let stream = self
                .stream(id)
                .ok_or(AppendError::UnknownStream { stream: id })?;
            staged.push(StagedStream {
                stream: id,
                contents: stream.appended,
                exists: true,
            });
            staged.len() - 1
        };
        let stream_state = &mut staged[index];
        if stream_state.exists {
            Ok(stream_state)
        } else {
            Err(AppendError::UnknownStream { stream: id })
        }
    }

    fn commit(&mut self, batch: Batch) -> AcceptedBatch {
        let Batch {
            buffer,
            detached,
            spans,
            reserved,
            ..
        } = batch;
        let bytes = FrameBytes::new(buffer, detached);
        let lsn = self.tail.next_lsn();
        let mut accepted = AcceptedBatch {
            lsn,
            firsts: Vec::new(),
            first: None,
            wake_writer: std::mem::take(&mut self.writer_is_idle),
        };
        for span in spans.iter() {
            match span.kind {
                FrameOpKind::Set | FrameOpKind::Unset => self.commit_register(span, &bytes.head),
                FrameOpKind::Close | FrameOpKind::Declare => {}
                _ => self.commit_stream(span, lsn, &mut accepted),
            }
        }
        self.tail.push(TailBatch {
            bytes,
            spans,
            reserved,
            failed: false,
        });
        accepted
    }

    fn commit_stream(&mut self, span: &FrameOpSpan, lsn: u64, accepted: &mut AcceptedBatch) {
        let Some(stream) = self.streams.get_mut(&span.stream) else {
            return;
        };
        match span.kind {
            FrameOpKind::Append => {
                add_run(&mut stream.runs, span, lsn);
                let first = (span.stream, span.seq);
                match &accepted.first {
                    None => accepted.first = Some(first),
                    Some((existing, _)) if *existing == span.stream => {}
                    Some(_)
                        if accepted
                            .firsts
                            .iter()
                            .any(|(existing, _)| *existing == span.stream) => {}
                    Some(_) => accepted.firsts.push(first),
                }
            }
            FrameOpKind::Trim => {
                while stream.runs.front().is_some_and(|run| run.until <= span.seq) {
                    stream.runs.pop_front();
                }
            }
            FrameOpKind::Move | FrameOpKind::Lose => {}
            FrameOpKind::Rewind => {
                rewind_runs(&mut stream.runs, span.seq);
                stream.rewound_by = lsn + 1;
            }
            FrameOpKind::Start => {
                stream.runs.clear();
                stream.rewound_by = lsn + 1;
            }
            _ => {
                stream.runs.clear();
                self.table_bytes -= stream_cost(&stream.durable.name);
                self.names.remove(&stream.durable.name);
            }
        }
    }

    fn commit_register(&mut self, span: &FrameOpSpan, bytes: &[u8]) {
        let payload = payload(bytes, span);
        let (name, value) = match span.kind {
            FrameOpKind::Set => match FrameOp::register(payload) {
                Some((name, value)) => (name, Some(value)),
                None => return,
            },
            _ => (std::str::from_utf8(payload).unwrap_or_default(), None),
        };
        if !self.registers.contains_key(name) {
            self.registers
                .insert(name.into(), RegisterValues::default());
        }
        let Some(register) = self.registers.get_mut(name) else {
            return;
        };
        if let Some(old) = &register.appended {
            self.table_bytes -= register_cost(name, old.len());
        }
        if let Some(value) = value {
            self.table_bytes += register_cost(name, value.len());
        }
        // Copy the value, because a slice would keep the whole batch in memory for as long as the
        // register is set.
        register.appended = value.map(Bytes::copy_from_slice);
        self.drop_empty_register(name);
    }

    pub(super) fn drop_empty_register(&mut self, name: &str) {
        let is_empty =
            |register: &RegisterValues| register.appended.is_none() && register.durable.is_none();
        if self.registers.get(name).is_some_and(is_empty) {
            self.registers.remove(name);
        }
    }

    /// Applies one span's register change to the durable state.
    pub(super) fn publish_register(&mut self, span: &FrameOpSpan, bytes: &[u8]) {
        let payload = payload(bytes, span);
        let (name, value) = match span.kind {
            FrameOpKind::Set => match FrameOp::register(payload) {
                Some((name, value)) => (name, Some(Bytes::copy_from_slice(value))),
                None => return,
            },
            _ => (std::str::from_utf8(payload).unwrap_or_default(), None),
        };
        if !self.registers.contains_key(name) {
            self.registers
                .insert(name.into(), RegisterValues::default());
        }
        if let Some(register) = self.registers.get_mut(name) {
            register.durable = value;
        }
        self.drop_empty_register(name);
    }

    /// Reverts a register to its durable value.
    pub(super) fn revert_register(&mut self, name: &str) {
        let Some(register) = self.registers.get_mut(name) else {
            return;
        };
        if let Some(old) = &register.appended {
            self.table_bytes -= register_cost(name, old.len());
        }
        register.appended = register.durable.clone();
        if let Some(value) = &register.appended {
            self.table_bytes += register_cost(name, value.len());
        }
        self.drop_empty_register(name);
    }

    /// Finds or creates a stream. A new stream's declaration is written with the next group.
    pub(crate) fn create(&mut self, name: &str) -> Result<StreamId, AppendError> {
        if let Some(id) = self.find(name) {
            return Ok(id);
        }
        match self.phase {
            LogPhase::Open | LogPhase::Full => {}
            LogPhase::Poisoned => return Err(AppendError::Poisoned),
            LogPhase::Closing | LogPhase::Closed => return Err(AppendError::Closed),
        }
        let max = crate::format::NAME_BYTES_MAX;
        if name.is_empty() || name.len() > max {
            return Err(AppendError::BadName {
                bytes: name.len(),
                max,
            });
        }
        let cost = stream_cost(name);
        if self.table_bytes + cost > self.limits.table || self.next_id == u32::MAX {
            return Err(AppendError::TableFull);
        }
        let id = StreamId(self.next_id);
        self.next_id += 1;
        self.table_bytes += cost;
        let name: Arc<str> = name.into();
        let entry = StreamTableEntry::new(Arc::clone(&name));
        self.streams.insert(id, LogStreamState::new(entry, false));
        self.names.insert(name, id);
        self.declare(id);
        Ok(id)
    }

    /// Queues a stream's declaration.
    pub(super) fn declare(&mut self, id: StreamId) {
        let Some(stream) = self.streams.get(&id) else {
            return;
        };
        let Batch { buffer, spans, .. } = Batch::declare(id, &stream.durable.name);
        debug_assert!(buffer.len() >= OP_BYTES);
        self.tail.push(TailBatch {
            bytes: FrameBytes::new(buffer, Vec::new()),
            spans,
            reserved: true,
            failed: false,
        });
    }

    pub(super) fn restore_name(&mut self, id: StreamId) {
        let Some(stream) = self.streams.get_mut(&id) else {
            return;
        };
        let name_is_taken = self.names.contains_key(&stream.durable.name);
        if !stream.exists && !name_is_taken {
            stream.exists = true;
            self.table_bytes += stream_cost(&stream.durable.name);
            self.names.insert(Arc::clone(&stream.durable.name), id);
        }
    }
}
