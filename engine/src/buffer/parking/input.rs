//! Keeps a parked record's message as it was before the steps, so that other steps can be applied.

use std::{collections::VecDeque, sync::Arc};

use hermod_sdk::Message;

use crate::{
    buffer::{BufferEntry, BufferRead, BufferReader, ChunkLimit, FileBuffer, WorkflowBuffer},
    storage::{
        envelope::{self, RowSchemaEncoding},
        parked::{ParkedInput, ParkedRecord},
        wire::WireError,
    },
};

const READ_LIMIT: ChunkLimit = ChunkLimit {
    messages: 256,
    bytes: 256 << 10,
};

/// Reads the inputs of records from the buffer, in ascending order.
pub(super) struct InputReader {
    buffer: WorkflowBuffer,
    entries: VecDeque<BufferEntry>,
}

impl InputReader {
    pub(super) fn new(buffer: Arc<FileBuffer>) -> Self {
        Self {
            buffer: WorkflowBuffer::File(buffer),
            entries: VecDeque::new(),
        }
    }

    pub(super) async fn read(&mut self, record: &ParkedRecord) -> ParkedInput {
        let seq = record.id.seq;
        self.entries
            .drain(..self.entries.partition_point(|entry| entry.seq < seq));
        if self.entries.is_empty() {
            let mut reader: BufferReader = self.buffer.reader(seq, None);
            // The record itself is intact, whatever has happened to the buffer.
            if let Ok(BufferRead::Entries(entries)) = reader.read(READ_LIMIT).await {
                self.entries = entries.into();
            }
        }

        match self.entries.pop_front_if(|entry| entry.seq == seq) {
            Some(entry) => input_of(entry, &record.message),
            None => ParkedInput::Unavailable,
        }
    }
}

/// Returns how to store the entry that the steps have turned into `output`.
pub(crate) fn input_of(mut entry: BufferEntry, output: &Message) -> ParkedInput {
    entry.message.position = None;
    if entry.replay.is_none() && entry.message == *output {
        return ParkedInput::Unchanged;
    }

    let mut bytes = Vec::new();
    envelope::encode(
        &entry.message,
        entry.replay.as_ref(),
        RowSchemaEncoding::Inline,
        &mut bytes,
    );
    ParkedInput::Envelope(bytes.into())
}

impl ParkedRecord {
    /// Returns the entry that the record was made of, if it is kept.
    pub(crate) fn entry(&self) -> Result<Option<BufferEntry>, WireError> {
        let seq = self.id.seq;
        Ok(match &self.input {
            ParkedInput::Unavailable => None,
            ParkedInput::Unchanged => Some(BufferEntry {
                seq,
                message: self.message.clone(),
                replay: None,
            }),
            ParkedInput::Envelope(bytes) => {
                let envelope = envelope::decode(bytes, &|_| None)?;
                Some(BufferEntry {
                    seq,
                    message: envelope.message,
                    replay: envelope.replay,
                })
            }
        })
    }
}
