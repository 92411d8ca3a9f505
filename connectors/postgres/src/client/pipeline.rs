//! Sends requests without waiting for the responses to earlier ones.

use futures_util::future::{BoxFuture, join_all, maybe_done, poll_immediate};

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

/// Like [`pipeline`], but returns the first error in the order of the requests.
///
/// I3: nothing follows a request that the driver refuses to send, since the server would not know
/// that its transaction is incomplete.
pub(crate) async fn try_pipeline<E>(requests: Vec<BoxFuture<'_, Result<(), E>>>) -> Result<(), E> {
    let mut sent = Vec::with_capacity(requests.len());
    let mut early_result = Ok(());
    for mut request in requests {
        match poll_immediate(&mut request).await {
            None => sent.push(request),
            Some(Ok(())) => {}
            Some(Err(error)) => {
                early_result = Err(error);
                break;
            }
        }
    }

    for request in sent {
        request.await?;
    }
    early_result
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt as _;

    use super::*;

    #[tokio::test]
    async fn i3_no_commit_follows_a_request_that_was_not_sent() {
        let mut is_committed = false;
        let requests = vec![
            tokio::task::yield_now().map(Ok).boxed(),
            async { Err("too large") }.boxed(),
            async {
                is_committed = true;
                Ok(())
            }
            .boxed(),
        ];

        assert_eq!(try_pipeline(requests).await, Err("too large"));
        assert!(!is_committed);
    }
}
