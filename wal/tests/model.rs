//! Applies random operations to both the log and a simple model, and compares them after each
//! reopen.

use std::collections::BTreeMap;

use crate::basics::small_options;
use hermod_wal::disk::SimDisk;
use hermod_wal::{
    Batch, Log, LogOptions, LogReadError, LogReadLimit, ReadVisibility, Seq, StreamId, SyncPolicy,
};
use proptest::prelude::*;

#[derive(Clone, Debug)]
enum BatchChange {
    Append { stream: usize, bytes: usize },
    Trim { stream: usize, below: u64 },
    Rewind { stream: usize, to: u64 },
    StartAt { stream: usize, seq: u64 },
    Remove { stream: usize },
    Set { register: usize, bytes: usize },
    Unset { register: usize },
}

#[derive(Clone, Debug)]
enum ModelStep {
    Batch {
        changes: Vec<BatchChange>,
        wait: bool,
    },
    Read {
        stream: usize,
        from: u64,
        records: usize,
    },
    Reopen,
    Crash,
    Check,
}

fn change() -> impl Strategy<Value = BatchChange> {
    let stream = 0..4_usize;
    prop_oneof![
        8 => (stream.clone(), prop_oneof![0..40_usize, 0..3000_usize])
            .prop_map(|(stream, bytes)| BatchChange::Append { stream, bytes }),
        1 => (stream.clone(), 0..60_u64).prop_map(|(stream, below)| BatchChange::Trim { stream, below }),
        1 => (stream.clone(), 0..60_u64).prop_map(|(stream, to)| BatchChange::Rewind { stream, to }),
        1 => (stream.clone(), 0..60_u64).prop_map(|(stream, seq)| BatchChange::StartAt { stream, seq }),
        1 => stream.prop_map(|stream| BatchChange::Remove { stream }),
        1 => (0..3_usize, 0..300_usize)
            .prop_map(|(register, bytes)| BatchChange::Set { register, bytes }),
        1 => (0..3_usize).prop_map(|register| BatchChange::Unset { register }),
    ]
}

fn step() -> impl Strategy<Value = ModelStep> {
    prop_oneof![
        12 => (prop::collection::vec(change(), 1..6), any::<bool>())
            .prop_map(|(changes, wait)| ModelStep::Batch { changes, wait }),
        3 => (0..4_usize, 0..60_u64, 1..20_usize)
            .prop_map(|(stream, from, records)| ModelStep::Read { stream, from, records }),
        1 => Just(ModelStep::Reopen),
        1 => Just(ModelStep::Crash),
        1 => Just(ModelStep::Check),
    ]
}

/// A stream's first sequence number, and the length and serial number that identify each record.
#[derive(Clone, Default, Debug)]
struct ModelStream {
    first: u64,
    records: Vec<(usize, u64)>,
}

impl ModelStream {
    fn next(&self) -> u64 {
        self.first + self.records.len() as u64
    }
}

#[derive(Default)]
struct LogModel {
    streams: BTreeMap<usize, ModelStream>,
    registers: BTreeMap<usize, Vec<u8>>,
    serial: u64,
}

fn payload((bytes, serial): (usize, u64)) -> Vec<u8> {
    let mut payload = serial.to_le_bytes().repeat(bytes / 8 + 1);
    payload.truncate(bytes);
    payload
}

fn id(log: &Log, stream: usize) -> StreamId {
    log.stream(&format!("stream-{stream}")).unwrap()
}

impl LogModel {
    /// Adds a change to a batch, skipping it if the log would reject it.
    fn change(
        &mut self,
        log: &Log,
        batch: &mut Batch,
        change: &BatchChange,
        removed: &mut Vec<usize>,
    ) {
        let stream = match change {
            BatchChange::Append { stream, .. }
            | BatchChange::Trim { stream, .. }
            | BatchChange::Rewind { stream, .. }
            | BatchChange::StartAt { stream, .. }
            | BatchChange::Remove { stream } => *stream,
            BatchChange::Set { register, bytes } => {
                self.serial += 1;
                let value = payload((*bytes, self.serial));
                batch.set(&format!("register-{register}"), &value);
                self.registers.insert(*register, value);
                return;
            }
            BatchChange::Unset { register } => {
                batch.unset(&format!("register-{register}"));
                self.registers.remove(register);
                return;
            }
        };
        // The batch has not been appended yet, so a name removed in it still refers to the old
        // stream.
        if removed.contains(&stream) {
            return;
        }
        let stream_id = id(log, stream);
        let model = self.streams.entry(stream).or_default();
        match change {
            BatchChange::Append { bytes, .. } => {
                self.serial += 1;
                let mut payload = bytes::Bytes::from(payload((*bytes, self.serial)));
                if self.serial.is_multiple_of(3) {
                    batch.append(stream_id, &payload);
                } else {
                    let first = payload.split_to(payload.len() / 3);
                    batch.append_parts(stream_id, vec![first, payload]);
                }
                model.records.push((*bytes, self.serial));
            }
            BatchChange::Trim { below, .. } => {
                batch.trim(stream_id, Seq(*below));
                let trimmed = below.saturating_sub(model.first) as usize;
                model.records.drain(..trimmed.min(model.records.len()));
                model.first = model.first.max(*below);
            }
            BatchChange::Rewind { to, .. } => {
                batch.rewind(stream_id, Seq(*to));
                model
                    .records
                    .truncate(to.saturating_sub(model.first) as usize);
            }
            BatchChange::StartAt { seq, .. } if model.records.is_empty() => {
                batch.start_at(stream_id, Seq(*seq));
                model.first = *seq;
            }
            BatchChange::Remove { .. } => {
                batch.remove(stream_id);
                self.streams.remove(&stream);
                removed.push(stream);
            }
            _ => {}
        }
    }

    fn check(&self, log: &Log, visibility: ReadVisibility) {
        for (stream, model) in &self.streams {
            let id = log.find_stream(&format!("stream-{stream}"));
            let Some(id) = id else {
                assert!(
                    model.first == 0 && model.records.is_empty(),
                    "stream {stream} is gone"
                );
                continue;
            };
            let bounds = log.bounds(id).unwrap();
            assert_eq!(
                (bounds.first.0, bounds.next.0),
                (model.first, model.next()),
                "{stream}"
            );
            let (mut position, mut actual) = (bounds.first, Vec::new());
            loop {
                let limit = LogReadLimit {
                    records: 5,
                    bytes: 2000,
                };
                let records = log.read(id, position, limit, visibility).unwrap();
                let Some(last) = records.last() else { break };
                position = last.seq.next();
                actual.extend(records);
            }
            assert_eq!(actual.len(), model.records.len(), "stream {stream}");
            for (n, (record, expected)) in actual.iter().zip(&model.records).enumerate() {
                assert_eq!(record.seq.0, model.first + n as u64);
                assert_eq!(
                    record.payload,
                    payload(*expected),
                    "stream {stream}, {}",
                    record.seq
                );
            }
        }
        let registers: Vec<_> = self
            .registers
            .iter()
            .map(|(register, value)| (format!("register-{register}"), value.clone()))
            .collect();
        let actual: Vec<_> = log
            .registers("")
            .into_iter()
            .map(|(name, value)| (name, value.to_vec()))
            .collect();
        assert_eq!(actual, registers);
    }

    fn read(&self, log: &Log, stream: usize, from: u64, records: usize) {
        let Some(id) = log.find_stream(&format!("stream-{stream}")) else {
            return;
        };
        let model = self.streams.get(&stream).cloned().unwrap_or_default();
        let limit = LogReadLimit {
            records,
            bytes: usize::MAX,
        };
        match log.read(id, Seq(from), limit, ReadVisibility::Appended) {
            Ok(actual) => {
                assert!(from >= model.first);
                assert!(actual.len() <= records);
                assert_eq!(actual.is_empty(), from >= model.next());
                for (n, record) in actual.iter().enumerate() {
                    let expected = model.records[(from - model.first) as usize + n];
                    assert_eq!(record.payload, payload(expected));
                }
            }
            Err(LogReadError::Trimmed { first }) => {
                assert!(from < model.first);
                assert_eq!(first.0, model.first);
            }
            Err(error) => panic!("{error}"),
        }
    }
}

/// Uses small segments and, unless `tail` is set, no in-memory tail, so that most reads come from
/// files.
fn options(tail: bool) -> LogOptions {
    LogOptions {
        tail_bytes_max: if tail { 1 << 20 } else { 0 },
        ..small_options()
    }
}

fn run(steps: &[ModelStep], tail: bool) {
    let mut disk = SimDisk::new(1);
    let mut log = disk.open_log(options(tail)).unwrap();
    let mut model = LogModel::default();
    let mut last = None;
    for step in steps {
        match step {
            ModelStep::Batch { changes, wait } => {
                let mut batch = Batch::new();
                let mut removed = Vec::new();
                for change in changes {
                    model.change(&log, &mut batch, change, &mut removed);
                }
                let ticket = log.append(batch).unwrap();
                if *wait {
                    ticket.wait().unwrap();
                } else {
                    last = Some(ticket);
                }
            }
            ModelStep::Read {
                stream,
                from,
                records,
            } => model.read(&log, *stream, *from, *records),
            ModelStep::Check => model.check(&log, ReadVisibility::Appended),
            ModelStep::Reopen | ModelStep::Crash => {
                drop(last.take());
                if matches!(step, ModelStep::Crash) {
                    log.append(Batch::new()).unwrap().wait().unwrap();
                    disk = disk.copy();
                }
                drop(log);
                log = disk.open_log(options(tail)).unwrap();
                assert!(log.recovery().damage.is_empty());
                assert_eq!(log.recovery().clean, matches!(step, ModelStep::Reopen));
                model.check(&log, ReadVisibility::Durable);
            }
        }
    }
    drop(last);
    log.append(Batch::new()).unwrap().wait().unwrap();
    model.check(&log, ReadVisibility::Durable);
    assert_eq!(LogOptions::new("x").sync, SyncPolicy::Always);
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 60, ..ProptestConfig::default() })]

    #[test]
    fn log_matches_model_across_reopens(
        steps in prop::collection::vec(step(), 1..120),
        tail in any::<bool>(),
    ) {
        run(&steps, tail);
    }
}
