//! The client of one group: it writes, remembers what was acknowledged, and checks every session.

use std::collections::BTreeMap;

use hermod_replication::GroupSession;
use hermod_wal::{AppendError, AppendTicket, Batch, LogReadLimit, ReadVisibility, Seq};

/// The stream that receives the records.
pub(crate) const STREAM: &str = "records";

/// The register that each batch sets to the serial number of its last record.
const POSITION: &str = "position";

/// Records per batch.
const BATCH_RECORDS: u64 = 2;

/// What a group must contain.
#[derive(Default)]
pub(crate) struct GroupModel {
    /// The serial number of each record that was acknowledged or read, by sequence number.
    durable: BTreeMap<u64, u64>,
    pending: Vec<PendingBatch>,
    next_serial: u64,
    /// Records below this sequence number may have been trimmed.
    trimmed: u64,
    /// The ID of the newest session.
    session: Option<u64>,
    /// How many records to keep; `None` keeps all.
    pub(crate) retention: Option<u64>,
    /// The number of acknowledged batches.
    pub(crate) acknowledged: u64,
    /// The number of sessions so far.
    pub(crate) sessions: u64,
    /// The number of batches rejected because the log was full.
    pub(crate) rejected_as_full: u64,
}

struct PendingBatch {
    ticket: AppendTicket,
    session: u64,
    first_seq: u64,
    first_serial: u64,
}

/// Returns a record of up to 4 KB that identifies its serial number.
fn payload(serial: u64) -> Vec<u8> {
    let repeats = 1 + serial.wrapping_mul(0x9e37_79b9) % 500;
    (!serial).to_le_bytes().repeat(repeats as usize)
}

impl GroupModel {
    /// Appends a batch without waiting for it.
    pub(super) fn write(&mut self, session: &GroupSession) {
        let Ok(stream) = session.log.stream(STREAM) else {
            return;
        };
        let (mut batch, first_serial) = (Batch::new(), self.next_serial);
        self.next_serial += BATCH_RECORDS;
        for serial in first_serial..self.next_serial {
            batch.append(stream, &payload(serial));
        }
        batch.set(POSITION, &(self.next_serial - 1).to_le_bytes());
        match session.log.append(batch) {
            Ok(ticket) => self.pending.push(PendingBatch {
                first_seq: ticket.first(stream).unwrap().0,
                ticket,
                session: session.id,
                first_serial,
            }),
            Err(error) => self.rejected_as_full += u64::from(error == AppendError::Full),
        }
        let keep_from = (self.retention).map_or(0, |kept| self.end().saturating_sub(kept));
        if (session.log.bounds(stream)).is_some_and(|bounds| bounds.first.0 + 16 <= keep_from) {
            self.trimmed = self.trimmed.max(keep_from);
            let mut trim = Batch::new();
            trim.trim(stream, Seq(keep_from));
            trim.reserved();
            drop(session.log.append(trim));
        }
    }

    /// Accepts that the group continues from an earlier state.
    pub(crate) fn forget(&mut self) {
        self.durable.clear();
        self.pending.clear();
        self.session = None;
    }

    /// Returns the sequence number after the last durable record.
    pub(crate) fn end(&self) -> u64 {
        self.durable.last_key_value().map_or(0, |(seq, _)| seq + 1)
    }

    /// Records the acknowledgments that have arrived.
    pub(super) fn collect(&mut self) {
        for batch in std::mem::take(&mut self.pending) {
            match batch.ticket.outcome() {
                None => self.pending.push(batch),
                Some(Ok(_)) => self.acknowledge(&batch),
                Some(Err(error)) => self.rejected_as_full += u64::from(error == AppendError::Full),
            }
        }
    }

    fn acknowledge(&mut self, batch: &PendingBatch) {
        self.acknowledged += 1;
        for offset in 0..BATCH_RECORDS {
            let (seq, serial) = (batch.first_seq + offset, batch.first_serial + offset);
            let is_known = self.record(seq, serial);
            assert!(
                is_known || seq < self.trimmed || Some(batch.session) == self.session,
                "I1: record {seq} was acknowledged, but a later session started without it"
            );
        }
    }

    /// Records a durable record, and returns whether it was already known.
    fn record(&mut self, seq: u64, serial: u64) -> bool {
        let known = self.durable.insert(seq, serial);
        assert!(
            known.is_none_or(|known| known == serial),
            "I1: record {seq} changed from {known:?} to {serial}"
        );
        known.is_some()
    }

    /// Checks a session, unless it has been seen before.
    pub(super) fn observe(&mut self, session: &GroupSession, should_read: bool) {
        if self.session == Some(session.id) {
            return;
        }
        assert!(
            self.session < Some(session.id),
            "I5: an old session is open"
        );
        self.session = Some(session.id);
        self.sessions += 1;
        if should_read {
            self.verify(session);
        }
    }

    /// Checks that an idle log has every acknowledged record, in order, and the matching register.
    /// Returns `false` if the session ended in the meantime.
    pub(super) fn verify(&mut self, session: &GroupSession) -> bool {
        let log = &session.log;
        let Some(stream) = log.find_stream(STREAM) else {
            assert_eq!(self.end(), 0, "I1: the stream was lost");
            return true;
        };
        let bounds = log.bounds(stream).unwrap();
        assert!(bounds.first.0 <= self.trimmed, "I1: the start was lost");
        assert!(bounds.durable.0 >= self.end(), "I1: the end was lost");
        assert_eq!(bounds.durable.0 % BATCH_RECORDS, 0, "I2: half of a batch");
        let limit = LogReadLimit {
            records: 1000,
            bytes: 1 << 20,
        };
        let (mut next, mut last_serial) = (bounds.first, None);
        while next < bounds.durable {
            let records = match log.read(stream, next, limit, ReadVisibility::Durable) {
                Err(_) if session.ended.is_cancelled() => return false,
                records => records.unwrap(),
            };
            assert!(!records.is_empty(), "I1: record {next} is missing");
            for record in records {
                let serial = !u64::from_le_bytes(*record.payload.first_chunk().unwrap());
                assert_eq!(record.seq, next, "I1: a gap");
                assert!(record.payload == payload(serial), "I6: {next} is corrupt");
                assert!(last_serial < Some(serial), "I4: {next} is out of order");
                self.record(next.0, serial);
                (next, last_serial) = (Seq(next.0 + 1), Some(serial));
            }
        }
        if let Some(serial) = last_serial.filter(|_| bounds.next == bounds.durable) {
            let position = log.register(POSITION).unwrap();
            assert_eq!(position, &serial.to_le_bytes()[..], "I2: a wrong position");
        }
        true
    }
}
