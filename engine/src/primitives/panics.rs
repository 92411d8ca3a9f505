//! Turns panics into errors, so that a bug fails one message or one workflow, visibly (I13).

use std::{
    any::Any,
    fmt,
    future::{Future, poll_fn},
    panic::{AssertUnwindSafe, catch_unwind},
    pin::pin,
    task::Poll,
};

use super::stop::StopReason;

/// A caught panic. It is displayed as the predicate of a sentence: "the decoder {panic}".
#[derive(Clone, Copy, Debug)]
pub(crate) struct CaughtPanic {
    /// The message, if it is a literal. I10: a formatted one may quote a payload, so only the panic hook prints it.
    literal: Option<&'static str>,
}

impl CaughtPanic {
    fn from_payload(payload: &(dyn Any + Send)) -> Self {
        Self {
            literal: payload.downcast_ref::<&'static str>().copied(),
        }
    }

    /// Returns the workflow failure for a panic in `component`.
    pub(crate) fn stop(self, component: &str) -> StopReason {
        StopReason::failed(format!("{component} {self}"))
    }
}

impl fmt::Display for CaughtPanic {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("panicked")?;
        if let Some(literal) = self.literal {
            write!(f, " ({literal})")?;
        }
        f.write_str("; this is a bug, please report it with the details on stderr")
    }
}

/// Calls a function and catches its panic.
pub(crate) fn catch<T>(work: impl FnOnce() -> T) -> Result<T, CaughtPanic> {
    catch_unwind(AssertUnwindSafe(work)).map_err(|payload| CaughtPanic::from_payload(&*payload))
}

/// Awaits a future and catches its panic.
pub(crate) async fn catch_async<T>(future: impl Future<Output = T>) -> Result<T, CaughtPanic> {
    let mut future = pin!(future);
    poll_fn(|cx| match catch(|| future.as_mut().poll(cx)) {
        Ok(poll) => poll.map(Ok),
        Err(panic) => Poll::Ready(Err(panic)),
    })
    .await
}

/// Awaits a workflow component, turning a panic into a failure that names the component.
pub(crate) async fn supervise<T>(
    component: &str,
    future: impl Future<Output = Result<T, StopReason>>,
) -> Result<T, StopReason> {
    // Boxed, because each enclosing future would otherwise hold two copies of it.
    let caught = catch_async(Box::pin(future)).await;
    caught.unwrap_or_else(|panic| Err(panic.stop(component)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn i10_reports_only_literal_panic_messages() {
        let literal = catch(|| panic!("no such column")).unwrap_err();
        assert!(literal.to_string().contains("no such column"));
        let value = String::from("4111 1111");
        let formatted = catch(|| panic!("cannot parse {value}")).unwrap_err();
        assert!(!formatted.to_string().contains("4111"));
    }
}
