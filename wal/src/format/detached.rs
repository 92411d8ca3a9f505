//! Records at the end of a frame whose payloads stay in their owners' buffers until they are written.

use std::sync::Arc;

use bytes::Bytes;

use crate::format::align8;
use crate::format::frame::{FrameOp, OP_BYTES, op_header, ops};

static PADDING: [u8; 8] = [0; 8];

#[derive(Clone, Debug)]
pub(crate) struct DetachedRecord {
    pub(crate) op: FrameOp,
    /// As in a frame that is not sealed.
    pub(crate) header: [u8; OP_BYTES],
    parts: Vec<Bytes>,
}

impl DetachedRecord {
    /// The parts must add up to the operation's payload.
    pub(crate) fn new(op: FrameOp, parts: Vec<Bytes>) -> Self {
        let mut crc = crc32fast::Hasher::new();
        for part in &parts {
            crc.update(part);
        }
        Self {
            op,
            header: op_header(op, crc.finalize()),
            parts,
        }
    }

    /// Returns what follows the header in the frame.
    pub(crate) fn padded_parts(&self) -> impl Iterator<Item = Bytes> {
        let padding = align8(self.op.payload_bytes) - self.op.payload_bytes;
        let parts = self.parts.iter().cloned();
        parts.chain([Bytes::from_static(&PADDING[..padding])])
    }

    /// Appends a copy to a frame.
    pub(crate) fn attach_to(&self, frame: &mut Vec<u8>) {
        frame.extend_from_slice(&self.header);
        for part in self.padded_parts() {
            frame.extend_from_slice(&part);
        }
    }
}

/// A frame that is not sealed. Clones share the memory.
#[derive(Clone, Debug, Default)]
pub(crate) struct FrameBytes {
    /// All but the detached records.
    pub(crate) head: Bytes,
    detached: Option<Arc<[DetachedRecord]>>,
}

impl FrameBytes {
    pub(crate) fn new(head: Vec<u8>, detached: Vec<DetachedRecord>) -> Self {
        Self {
            head: head.into(),
            detached: (!detached.is_empty()).then(|| detached.into()),
        }
    }

    pub(crate) fn detached(&self) -> &[DetachedRecord] {
        self.detached.as_deref().unwrap_or_default()
    }

    pub(crate) fn len(&self) -> usize {
        (self.detached().last()).map_or(self.head.len(), |last| last.op.end())
    }

    /// Returns the operations between two offsets.
    pub(crate) fn ops(&self, from: usize, to: usize) -> impl Iterator<Item = FrameOp> {
        let detached = self.detached().iter().map(|record| record.op);
        ops(&self.head, from, to).chain(detached.filter(move |op| (from..to).contains(&op.offset)))
    }

    /// Returns an operation's payload, which is a copy only if it is detached.
    pub(crate) fn payload(&self, op: FrameOp) -> Bytes {
        let detached = self.detached();
        match detached.binary_search_by_key(&op.offset, |record| record.op.offset) {
            Ok(index) => detached[index].parts.concat().into(),
            Err(_) => {
                (self.head).slice(op.payload_offset()..op.payload_offset() + op.payload_bytes)
            }
        }
    }
}
