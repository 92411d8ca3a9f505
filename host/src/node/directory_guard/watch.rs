//! Waits for the kernel to report changes to a data directory.
//!
//! Source: `inotify(7)`.

use std::{io, mem::MaybeUninit, os::fd::OwnedFd, path::Path, time::Duration};

use rustix::{
    event::{PollFd, PollFlags, Timespec, poll},
    fs::inotify::{self, CreateFlags, ReadFlags, WatchFlags},
    io::{Errno, retry_on_intr},
};

use crate::data_dir::{FORMAT_FILE, LOCK};

/// A running node never writes to these, and a copy of a directory or a backup has at least one.
const CONSTANT_FILES: [&str; 2] = [LOCK, FORMAT_FILE];

pub(super) struct DirectoryWatch {
    events: OwnedFd,
    /// The watch descriptor and the name of each of [`CONSTANT_FILES`].
    files: Vec<(i32, &'static str)>,
}

impl DirectoryWatch {
    /// Fails if the user's limit on watches is reached.
    pub(super) fn new(directory: &Path) -> io::Result<Self> {
        let events = inotify::init(CreateFlags::CLOEXEC | CreateFlags::NONBLOCK)?;
        let changes = WatchFlags::MOVE_SELF | WatchFlags::MOVE | WatchFlags::DELETE;
        inotify::add_watch(&events, directory, changes)?;

        let mut files = Vec::new();
        for name in CONSTANT_FILES {
            let descriptor = inotify::add_watch(&events, directory.join(name), WatchFlags::MODIFY)?;
            files.push((descriptor, name));
        }
        Ok(Self { events, files })
    }

    /// Waits until the directory or an entry is moved or deleted, or a file that must not change is
    /// overwritten. In that case, returns its name.
    pub(super) fn wait(&self, timeout: Duration) -> io::Result<Option<&'static str>> {
        let timeout = Timespec::try_from(timeout).map_err(io::Error::other)?;
        let mut descriptors = [PollFd::new(&self.events, PollFlags::IN)];
        retry_on_intr(|| poll(&mut descriptors, Some(&timeout)))?;

        let mut buffer = [MaybeUninit::uninit(); 4096];
        let mut reader = inotify::Reader::new(&self.events, &mut buffer);
        loop {
            let event = match reader.next() {
                Err(Errno::AGAIN) => return Ok(None),
                event => event?,
            };
            if event.events().contains(ReadFlags::MODIFY)
                && let Some((_, name)) = self.files.iter().find(|file| file.0 == event.wd())
            {
                return Ok(Some(name));
            }
        }
    }
}
