//! Former names of public methods. Each forwards to the method that replaced it.

#[cfg(feature = "sim")]
use crate::disk::SimDisk;
use crate::{Log, LogCapacityFuture};

#[cfg(feature = "sim")]
#[doc(hidden)]
impl SimDisk {
    pub fn set_room(&self, bytes: Option<u64>) {
        self.set_capacity(bytes);
    }
}

#[doc(hidden)]
impl Log {
    pub fn room(&self) -> LogCapacityFuture {
        self.wait_for_capacity()
    }
}
