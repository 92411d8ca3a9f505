//! How long a sink's records and keys have been failing, so that a restart does not reset their time.
//!
//! The register has three u64 for each record: its sequence number, its part, and milliseconds. A key
//! has its hash in place of the first, and [`KEY_MARK`] in place of the second.

use std::{collections::BTreeMap, time::Duration};

use super::settled::RecordId;

/// A register holds 64 KiB (I9). The newest records are left out.
const RECORDS_MAX: usize = 2_048;
const KEYS_MAX: usize = 512;

/// No record has this part, so earlier releases ignore the entry.
const KEY_MARK: u64 = u64::MAX;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct FailureClocks {
    pub(crate) records: BTreeMap<RecordId, Duration>,
    /// The blamed keys, with the time for which each has held up the sink.
    pub(crate) keys: BTreeMap<u64, Duration>,
}

impl FailureClocks {
    pub(crate) fn is_empty(&self) -> bool {
        self.records.is_empty() && self.keys.is_empty()
    }

    pub(crate) fn encode(&self) -> Option<Vec<u8>> {
        let records = self
            .records
            .iter()
            .map(|(id, time)| (id.seq, id.part as u64, time));
        let keys = self.keys.iter().map(|(key, time)| (*key, KEY_MARK, time));
        let bytes = records
            .take(RECORDS_MAX)
            .chain(keys.take(KEYS_MAX))
            .flat_map(|(first, second, time)| [first, second, time.as_millis() as u64])
            .flat_map(u64::to_le_bytes);
        (!self.is_empty()).then(|| bytes.collect())
    }

    pub(crate) fn decode(bytes: &[u8]) -> Self {
        let (words, _) = bytes.as_chunks::<8>();
        let (entries, _) = words.as_chunks::<3>();

        let mut clocks = Self::default();
        for entry in entries {
            let [first, second, ms] = entry.map(u64::from_le_bytes);
            let time = Duration::from_millis(ms);
            if second == KEY_MARK {
                clocks.keys.insert(first, time);
            } else {
                let id = RecordId {
                    seq: first,
                    part: second as usize,
                };
                clocks.records.insert(id, time);
            }
        }
        clocks
    }
}
