//! The text by which a consumer names its attempt at a message.

use hermod_sdk::{SinkContext, fingerprint};
use uuid::Uuid;

use crate::storage::settled::RecordId;

#[derive(Clone, Copy)]
pub(super) struct Receipt {
    pub(super) id: RecordId,
    pub(super) receives: u32,
    pub(super) epoch: u64,
}

pub(super) struct ReceiptIssuer {
    /// Identifies the sink and its buffer, because another buffer reuses sequence numbers.
    queue: u64,
    pub(super) epoch: u64,
}

impl ReceiptIssuer {
    pub(super) fn new(context: &SinkContext) -> Self {
        Self {
            queue: fingerprint(format!("{}/{}", context.stream, context.sink).as_bytes()),
            epoch: context.epoch,
        }
    }

    pub(super) fn message_id(&self, id: RecordId) -> String {
        Uuid::from_u64_pair(self.queue ^ id.part as u64, id.seq).to_string()
    }

    pub(super) fn issue(&self, id: RecordId, receives: u32) -> String {
        let text = format!("{}-{}-{receives}-{}", id.seq, id.part, self.epoch);
        format!("{text}-{:016x}", self.checksum(&text))
    }

    pub(super) fn parse(&self, receipt: &str) -> Option<Receipt> {
        let (text, checksum) = receipt.rsplit_once('-')?;
        if u64::from_str_radix(checksum, 16) != Ok(self.checksum(text)) {
            return None;
        }

        let mut fields = text.split('-');
        Some(Receipt {
            id: RecordId {
                seq: fields.next()?.parse().ok()?,
                part: fields.next()?.parse().ok()?,
            },
            receives: fields.next()?.parse().ok()?,
            epoch: fields.next()?.parse().ok()?,
        })
    }

    fn checksum(&self, text: &str) -> u64 {
        self.queue ^ fingerprint(text.as_bytes())
    }
}
