//! A box that keeps a large type out of the compiler's `Send` and `Sync` checks.
//!
//! To prove that a future is `Send`, rustc visits every type that the future can reach, and repeats
//! that for each future. Most of the node's futures can reach the engine and Raft, so these checks
//! would take longer than the rest of the binary's compilation. They stop at a trait object.

use std::{borrow::Borrow, fmt, ops::Deref};

/// A boxed `T` that is checked for `Send` and `Sync` once, where it is created.
pub(crate) struct Opaque<T>(Box<dyn Borrow<T> + Send + Sync>);

impl<T: Send + Sync + 'static> Opaque<T> {
    pub(crate) fn new(value: T) -> Self {
        Self(Box::new(value))
    }
}

impl<T> Deref for Opaque<T> {
    type Target = T;

    fn deref(&self) -> &T {
        (*self.0).borrow()
    }
}

impl<T: fmt::Debug> fmt::Debug for Opaque<T> {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        T::fmt(self, formatter)
    }
}
