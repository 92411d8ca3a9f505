//! Limits of the engine that no setting changes. Tests shrink them, in order to cross them (I9).

/// The limits that apply to each sink or stateful step.
#[derive(Clone, Copy, Debug)]
pub struct EngineLimits {
    /// The most records that a sink reads ahead to deliver them per key.
    pub lookahead_records: usize,
    /// How many of their messages it keeps in memory.
    pub window_records: usize,
    /// Their size in bytes.
    pub window_bytes: usize,
    /// How often an idle or waiting sink reads its target's offset, in milliseconds.
    pub offset_check_ms: u64,
    /// The most keys that a sink parks.
    pub parked_keys: usize,
    /// The size from which the journal of a queue is compacted, in bytes.
    pub journal_bytes: usize,
    /// The most rows whose newer messages a resend is compared with. They take about 50 MiB.
    pub resend_rows: usize,
    /// The most messages that a resend appends at once.
    pub resend_slice: usize,
    /// The most messages of a queue that are received and not deleted.
    pub received_messages: usize,
    /// The size of the register with what a sink has settled ahead of its cursor.
    pub settled_bytes: usize,
    /// The size of a step's state in bytes.
    pub state_bytes: usize,
}

impl Default for EngineLimits {
    fn default() -> Self {
        Self {
            resend_rows: 1_000_000,
            resend_slice: 1_000,
            received_messages: 120_000,
            journal_bytes: 1 << 20,
            lookahead_records: 100_000,
            window_records: 16_384,
            window_bytes: 16 << 20,
            offset_check_ms: 60_000,
            parked_keys: 1_024,
            // A register holds 64 KiB.
            settled_bytes: 63 << 10,
            state_bytes: 1 << 30,
        }
    }
}
