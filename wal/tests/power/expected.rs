//! The expected and observed contents of a log.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use hermod_wal::{AppendError, Batch, Log, Seq};
use rand::RngExt;
use rand::rngs::StdRng;

use crate::basics::ALL;

const STREAMS: u8 = 4;
const REGISTERS: u8 = 3;

/// Length and serial number of a payload. The number is repeated to fill the payload and is never
/// reused.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
struct PayloadId(usize, u64);

impl PayloadId {
    fn new(length: usize, number: u64) -> Self {
        let bits = 8 * length.min(8) as u32;
        Self(
            length,
            number & 1_u64.checked_shl(bits).unwrap_or(0).wrapping_sub(1),
        )
    }

    fn bytes(self) -> Vec<u8> {
        let mut bytes = self.1.to_le_bytes().repeat(self.0.div_ceil(8));
        bytes.truncate(self.0);
        bytes
    }

    fn from_bytes(bytes: &[u8]) -> Self {
        let mut number = [0; 8];
        let prefix_len = bytes.len().min(8);
        number[..prefix_len].copy_from_slice(&bytes[..prefix_len]);
        assert!(
            bytes.chunks(8).all(|chunk| *chunk == number[..chunk.len()]),
            "payload was never written"
        );
        Self(bytes.len(), u64::from_le_bytes(number))
    }
}

#[derive(Clone, Default, PartialEq, Eq, Debug)]
struct ExpectedStream {
    first: u64,
    records: Vec<PayloadId>,
}

/// Streams and registers of a log. Clones share unchanged streams.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub(super) struct LogContents {
    /// Excludes empty streams that start at 0, because they may not have been declared yet.
    streams: BTreeMap<String, Arc<ExpectedStream>>,
    registers: BTreeMap<String, PayloadId>,
}

/// Parameters of a workload.
#[derive(Clone, Copy, Debug)]
pub(super) struct WorkloadProfile {
    pub(super) payload_max: usize,
    /// Percentage of changes that drop records.
    pub(super) drop_percent: u32,
}

impl LogContents {
    /// Reads the actual contents of a log.
    pub(super) fn from_log(log: &Log) -> Self {
        let mut contents = Self::default();
        for info in log.streams() {
            let mut stream = ExpectedStream {
                first: info.first.0,
                records: Vec::new(),
            };
            let mut reader = log.reader(info.id, info.first);
            while reader.position() < info.next {
                let records = reader.read(ALL).unwrap();
                assert!(
                    !records.is_empty(),
                    "{info:?}: nothing at {}",
                    reader.position()
                );
                stream.records.extend(
                    records
                        .iter()
                        .map(|record| PayloadId::from_bytes(&record.payload)),
                );
            }
            contents.put(info.name, Arc::new(stream));
        }
        for (name, value) in log.registers("") {
            contents
                .registers
                .insert(name, PayloadId::from_bytes(&value));
        }
        contents
    }

    /// Describes the streams and registers in which `self` and `other` differ.
    pub(super) fn difference(&self, other: &Self) -> String {
        let mut text = String::new();
        let names: BTreeSet<_> = self.streams.keys().chain(other.streams.keys()).collect();
        for name in names {
            let [ours, theirs] =
                [self, other].map(|state| state.streams.get(name).cloned().unwrap_or_default());
            if ours != theirs {
                text += &format!("{name}: {ours:?}, not {theirs:?}\n");
            }
        }
        if self.registers != other.registers {
            text += &format!("{:?}, not {:?}\n", self.registers, other.registers);
        }
        text
    }

    fn put(&mut self, name: String, stream: Arc<ExpectedStream>) {
        if *stream == ExpectedStream::default() {
            self.streams.remove(&name);
        } else {
            self.streams.insert(name, stream);
        }
    }

    /// Builds a batch of random changes and applies them to the expected contents. Payload serial
    /// numbers come from `number`.
    pub(super) fn random_batch(
        &mut self,
        rng: &mut StdRng,
        log: &Log,
        profile: WorkloadProfile,
        number: &mut u64,
    ) -> Result<Batch, AppendError> {
        let mut batch = Batch::new();
        let mut removed = Vec::new();
        for _ in 0..rng.random_range(1..5) {
            *number += 1;
            if rng.random_ratio(1, 8) {
                let name = format!("r{}", rng.random_range(0..REGISTERS));
                self.change_register(rng, &mut batch, name, *number);
                continue;
            }
            let name = format!("s{}", rng.random_range(0..STREAMS));
            // The batch has not been appended yet, so a name removed in it still refers to the old
            // stream.
            if removed.contains(&name) {
                continue;
            }
            let id = log.stream(&name)?;
            if rng.random_ratio(1, 60) {
                batch.remove(id);
                self.streams.remove(&name);
                removed.push(name);
                continue;
            }
            let mut stream = self.streams.remove(&name).unwrap_or_default();
            let ExpectedStream { first, records } = Arc::make_mut(&mut stream);
            let next = *first + records.len() as u64;
            if rng.random_ratio(profile.drop_percent, 100) {
                let seq = rng.random_range(*first..=next + 2);
                match rng.random_range(0..4) {
                    0 => {
                        batch.rewind(id, Seq(seq));
                        records.truncate((seq - *first) as usize);
                    }
                    1 if records.is_empty() => {
                        batch.start_at(id, Seq(seq));
                        *first = seq;
                    }
                    _ => {
                        batch.trim(id, Seq(seq));
                        records.drain(..((seq - *first) as usize).min(records.len()));
                        *first = seq;
                    }
                }
            } else {
                let payload = PayloadId::new(rng.random_range(0..profile.payload_max), *number);
                batch.append(id, &payload.bytes());
                records.push(payload);
            }
            self.put(name, stream);
        }
        Ok(batch)
    }

    fn change_register(&mut self, rng: &mut StdRng, batch: &mut Batch, name: String, number: u64) {
        if rng.random_ratio(1, 4) {
            batch.unset(&name);
            self.registers.remove(&name);
        } else {
            let value = PayloadId::new(rng.random_range(0..60), number);
            batch.set(&name, &value.bytes());
            self.registers.insert(name, value);
        }
    }
}
