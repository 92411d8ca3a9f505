//! Moves messages from sources into the buffer.
//!
//! The [`source_reader`] pulls from a source, or from several as one ([`merged_source`]). The
//! [`ingress`] accepts pushed messages, and drops repeated requests ([`idempotency`]). Both
//! acknowledge a message only once the workflow's acknowledgment level holds (I1).

pub(crate) mod alignment;
pub(crate) mod block_pacer;
pub(crate) mod idempotency;
pub(crate) mod ingress;
pub(crate) mod merged_source;
pub(crate) mod oversized;
pub(crate) mod position_tracker;
pub(crate) mod source_mailbox;
pub(crate) mod source_reader;
pub(crate) mod stamp;
