//! Limits the memory used by in-flight calls (I9).

use std::{
    pin::Pin,
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
    task::{Context, Poll},
};

use bytes::Bytes;
use http_body::{Body, Frame, SizeHint};
use tonic::Status;

use super::{BODY_BYTES_MAX, service};

/// Maximum total bytes of the calls that a listener is receiving or handling.
pub(super) const BYTES_MAX: usize = 256 << 20;

/// The first bytes of each call are not charged, so that large calls never block a heartbeat. Their
/// total is bounded by the limit on concurrent calls.
const FREE_BYTES: usize = 64 << 10;

/// Size of a message excluding its body.
pub(super) const OVERHEAD_BYTES: usize = 1 << 10;

/// Memory used by all of a listener's calls.
#[derive(Debug, Default)]
pub(super) struct RpcMemoryBudget {
    used: AtomicUsize,
}

impl RpcMemoryBudget {
    fn try_reserve(&self, bytes: usize) -> bool {
        let used = self.used.fetch_add(bytes, Ordering::Relaxed);
        let fits = used + bytes <= BYTES_MAX;
        if !fits {
            self.used.fetch_sub(bytes, Ordering::Relaxed);
        }
        fits
    }
}

/// One call's share of the budget, released when the last reference is dropped.
#[derive(Debug)]
pub(super) struct RpcMemoryReservation {
    budget: Arc<RpcMemoryBudget>,
    charged: AtomicUsize,
}

impl RpcMemoryReservation {
    pub(super) fn new(budget: Arc<RpcMemoryBudget>) -> Self {
        Self {
            budget,
            charged: AtomicUsize::new(0),
        }
    }
}

impl Drop for RpcMemoryReservation {
    fn drop(&mut self) {
        let charged = *self.charged.get_mut();
        self.budget.used.fetch_sub(charged, Ordering::Relaxed);
    }
}

/// A body that charges its bytes to the budget and fails once a limit is exceeded.
pub(super) struct BudgetedBody<B> {
    body: B,
    received: usize,
    reservation: Arc<RpcMemoryReservation>,
}

impl<B> BudgetedBody<B> {
    pub(super) fn new(body: B, reservation: Arc<RpcMemoryReservation>) -> Self {
        Self {
            body,
            received: 0,
            reservation,
        }
    }

    fn count(&mut self, bytes: usize) -> Result<(), Status> {
        let charged = self.received.saturating_sub(FREE_BYTES);
        self.received += bytes;
        if self.received > BODY_BYTES_MAX + OVERHEAD_BYTES {
            return Err(service::rejection_status(format!(
                "the call exceeds the limit of {BODY_BYTES_MAX} bytes"
            )));
        }
        let additional = self.received.saturating_sub(FREE_BYTES) - charged;
        if !self.reservation.budget.try_reserve(additional) {
            return Err(service::rejection_status(format!(
                "busy: in-flight calls have reached the limit of {BYTES_MAX} bytes"
            )));
        }
        self.reservation
            .charged
            .fetch_add(additional, Ordering::Relaxed);
        Ok(())
    }
}

impl<B> Body for BudgetedBody<B>
where
    B: Body<Data = Bytes> + Unpin,
    B::Error: Into<Box<dyn std::error::Error + Send + Sync>>,
{
    type Data = Bytes;
    type Error = Status;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Status>>> {
        let frame = match Pin::new(&mut self.body).poll_frame(context) {
            Poll::Pending => return Poll::Pending,
            Poll::Ready(None) => return Poll::Ready(None),
            Poll::Ready(Some(Err(error))) => {
                return Poll::Ready(Some(Err(Status::from_error(error.into()))));
            }
            Poll::Ready(Some(Ok(frame))) => frame,
        };
        let bytes = frame.data_ref().map_or(0, Bytes::len);
        Poll::Ready(Some(self.count(bytes).map(|()| frame)))
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}

#[cfg(test)]
mod tests {
    use http_body_util::{BodyExt as _, Full};

    use super::*;

    async fn receive(
        budget: &Arc<RpcMemoryBudget>,
        bytes: usize,
    ) -> Result<Arc<RpcMemoryReservation>, Status> {
        let reservation = Arc::new(RpcMemoryReservation::new(Arc::clone(budget)));
        let body = Full::new(Bytes::from(vec![0; bytes]));
        BudgetedBody::new(body, Arc::clone(&reservation))
            .collect()
            .await?;
        Ok(reservation)
    }

    #[tokio::test]
    async fn i9_total_memory_of_calls_is_bounded() {
        let budget = Arc::new(RpcMemoryBudget::default());
        let mut reservations = Vec::new();
        let rejection = loop {
            match receive(&budget, BODY_BYTES_MAX).await {
                Ok(reservation) => reservations.push(reservation),
                Err(status) => break status,
            }
        };
        assert_eq!(
            reservations.len(),
            BYTES_MAX / (BODY_BYTES_MAX - FREE_BYTES)
        );
        assert!(
            rejection
                .metadata()
                .contains_key(service::REJECTED_METADATA_KEY)
        );

        // A heartbeat still gets through.
        receive(&budget, FREE_BYTES).await.unwrap();
        reservations.pop();
        reservations.push(receive(&budget, BODY_BYTES_MAX).await.unwrap());
        reservations.clear();
        assert_eq!(
            budget.used.load(Ordering::Relaxed),
            0,
            "budget fully released"
        );
    }
}
