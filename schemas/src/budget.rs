//! The memory that one decoded document may take (I9).
//!
//! A schema multiplies its input: two bytes of Protobuf become an object with every default, and an Avro array of nulls takes
//! no bytes at all. Decoders charge for each value before they allocate it.

use crate::Misfit;

/// Memory of a JSON value, without its text.
pub(crate) const VALUE_BYTES: usize = 96;

/// Memory of an object's member, without its name and its value.
pub(crate) const MEMBER_BYTES: usize = 64;

/// Memory limit of one document.
const DOCUMENT_BYTES_MAX: usize = 256 << 20;

/// The memory that is left.
#[derive(Debug)]
pub(crate) struct Budget {
    left: Option<usize>,
}

impl Budget {
    /// Returns the budget of one document.
    pub(crate) const fn document() -> Self {
        Self {
            left: Some(DOCUMENT_BYTES_MAX),
        }
    }

    /// Returns a budget in proportion to the input, which ordinary data stays within.
    pub(crate) fn proportional(data: &[u8]) -> Self {
        let bytes = data.len().saturating_mul(128).saturating_add(64 << 10);
        Self {
            left: Some(bytes.min(DOCUMENT_BYTES_MAX)),
        }
    }

    /// Charges for memory that is about to be allocated.
    pub(crate) fn charge(&mut self, bytes: usize) -> Result<(), Misfit> {
        self.left = self.left.and_then(|left| left.checked_sub(bytes));
        self.check()
    }

    /// Fails once a charge has exceeded the budget.
    pub(crate) fn check(&self) -> Result<(), Misfit> {
        if self.left.is_some() {
            return Ok(());
        }
        let mib = DOCUMENT_BYTES_MAX >> 20;
        Err(Misfit::too_large(&format!(
            "decoded, it would take more than {mib} MiB of memory"
        )))
    }
}
