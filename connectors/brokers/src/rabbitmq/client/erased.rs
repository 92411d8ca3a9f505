//! Type erasure for the client library's handles. Their types are so deeply nested that each `Send`
//! check on a future that holds one would take the compiler seconds.

use std::{ops::Deref, sync::Arc};

trait ErasedAccess<T>: Send + Sync {
    fn value(&self) -> &T;
}

impl<T: Send + Sync> ErasedAccess<T> for T {
    fn value(&self) -> &T {
        self
    }
}

/// A shared value behind a trait object, which hides its fields from auto trait checks.
pub(crate) struct TypeErased<T: 'static>(Arc<dyn ErasedAccess<T>>);

impl<T: Send + Sync> TypeErased<T> {
    pub(crate) fn new(value: T) -> Self {
        Self(Arc::new(value))
    }
}

impl<T> Deref for TypeErased<T> {
    type Target = T;

    fn deref(&self) -> &T {
        ErasedAccess::<T>::value(&*self.0)
    }
}
