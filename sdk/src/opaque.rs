//! A box that keeps a large type out of the compiler's `Send` and `Sync` checks.
//!
//! To prove that a future is `Send`, rustc visits every type that the future can reach, and repeats
//! that in each `async_trait` method (rust-lang/rust#157595). With a large client library, this can
//! take longer than the rest of a crate's compilation. The proof stops at a trait object: at this
//! box for a field, and at a `BoxFuture` for a function.

use std::{
    borrow::BorrowMut,
    fmt,
    ops::{Deref, DerefMut},
};

/// A boxed `T` that is checked for `Send` and `Sync` once, where it is created.
pub struct Opaque<T>(Box<dyn BorrowMut<T> + Send + Sync>);

impl<T: Send + Sync + 'static> Opaque<T> {
    /// Boxes a value.
    pub fn new(value: T) -> Self {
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

impl<T> DerefMut for Opaque<T> {
    fn deref_mut(&mut self) -> &mut T {
        (*self.0).borrow_mut()
    }
}
