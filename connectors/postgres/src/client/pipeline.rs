//! Sends requests without waiting for the responses to earlier ones.

use futures_util::future::{join_all, maybe_done, poll_immediate};

/// Runs the driver's requests in one round trip, and returns their results in order.
///
/// The driver sends a request when it is first polled. Unlike `join_all` alone, this sends all of them
/// in order at its own first poll, so a request that is joined after it also follows them.
pub(crate) async fn pipeline<F: Future>(requests: impl IntoIterator<Item = F>) -> Vec<F::Output> {
    let mut requests: Vec<_> = requests
        .into_iter()
        .map(|request| Box::pin(maybe_done(request)))
        .collect();
    for request in &mut requests {
        poll_immediate(request).await;
    }

    join_all(&mut requests).await;
    requests
        .iter_mut()
        .filter_map(|request| request.as_mut().take_output())
        .collect()
}
