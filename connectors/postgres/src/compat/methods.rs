//! Former names of public methods. Each forwards to the method that replaced it.

use crate::source::PostgresCdcPosition;

#[doc(hidden)]
impl PostgresCdcPosition {
    #[must_use]
    pub fn begin_anew(self) -> Self {
        self.restart_snapshot()
    }
}
