//! The limits of a request that holds several events (I9).

use hermod_sdk::{PushRejection, PushRejectionKind};

use crate::push::raw_json::RawJson;

/// Maximum number of events in one request, which is also Event Grid's.
pub(super) const BATCH_EVENTS_MAX: usize = 5_000;

/// Maximum size of what the events of a request repeat, such as its envelope or its headers.
const REPEATED_BYTES_MAX: usize = 16 << 20;

/// Why a batch is refused.
#[derive(Debug, thiserror::Error)]
pub(super) enum BatchError {
    #[error("batch exceeds the limit of {BATCH_EVENTS_MAX} events")]
    TooManyEvents,
    #[error("the events of the batch exceed the limit of {REPEATED_BYTES_MAX} bytes")]
    TooManyBytes,
}

impl From<BatchError> for PushRejection {
    fn from(error: BatchError) -> Self {
        Self::new(PushRejectionKind::TooLarge, error.to_string())
    }
}

/// Checks the number of events and the total size of what they repeat.
pub(super) fn check(events: usize, repeated_bytes: usize) -> Result<(), BatchError> {
    if events > BATCH_EVENTS_MAX {
        return Err(BatchError::TooManyEvents);
    }
    if events > 1 && repeated_bytes > REPEATED_BYTES_MAX {
        return Err(BatchError::TooManyBytes);
    }
    Ok(())
}

/// Returns the items of an array, and none for any other value.
pub(super) fn items(array: RawJson<'_>) -> Result<Vec<RawJson<'_>>, BatchError> {
    let mut items = Vec::new();
    array.visit_items(|index, item| {
        if index <= BATCH_EVENTS_MAX {
            items.push(item);
        }
    });
    check(items.len(), 0)?;
    Ok(items)
}
