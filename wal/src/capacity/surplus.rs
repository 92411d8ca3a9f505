//! Deletes surplus spare files without stalling syncs of other files.

use std::io;
use std::thread;
use std::time::Duration;

use crate::disk::FileAccessMode;
use crate::lock::lock;
use crate::shared::SharedLogState;

/// A file is truncated in steps of this size with a pause after each, because syncs of other files
/// block for the duration of each truncation.
const TRUNCATE_STEP_BYTES: u32 = 1 << 20;
const TRUNCATE_STEP_PAUSE: Duration = Duration::from_millis(3);

/// Deletes one surplus spare file, if there is one. Its name marks it as empty, so if all or part
/// of it reappears after a power loss, the next open picks it up.
pub(super) fn delete_one(shared: &SharedLogState) -> bool {
    let pool = &shared.pool;
    let file = {
        let mut spares = lock(&pool.spares);
        let Some(file) = spares.take_surplus() else {
            return false;
        };
        spares.in_progress_bytes = u64::from(file.capacity);
        file
    };
    if let Ok(handle) = shared.disk.open(&file.path, FileAccessMode::Write) {
        let mut remaining = file.capacity;
        // Delete the rest at once if something is waiting for the space or for the log to close.
        while remaining > TRUNCATE_STEP_BYTES && !pool.is_out_of_space() && !pool.is_waited_for() {
            remaining -= TRUNCATE_STEP_BYTES;
            if handle.shrink(u64::from(remaining)).is_err() {
                break;
            }
            thread::sleep(TRUNCATE_STEP_PAUSE);
        }
    }
    if let Err(error) = shared.disk.remove(&file.path)
        && error.kind() != io::ErrorKind::NotFound
    {
        tracing::warn!(path = %file.path.display(), %error, "cannot delete a surplus log file; it uses disk space until the log is reopened");
    }
    lock(&pool.spares).in_progress_bytes = 0;
    pool.file_done.notify_all();
    true
}
