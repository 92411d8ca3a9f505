//! Former names of public methods. Each forwards to the method that replaced it.

use crate::source::PostgresCdcPosition;

#[doc(hidden)]
impl PostgresCdcPosition {
    #[deprecated(note = "NEW=restart_snapshot")]
    #[must_use]
    pub fn begin_anew(self) -> Self {
        self.restart_snapshot()
    }
}
