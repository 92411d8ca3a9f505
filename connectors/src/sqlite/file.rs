//! Why a file cannot be written, or not safely.
//!
//! A file that SQLite may have open in this process is never opened and closed here: the system then drops every lock that the process has on it,
//! and another process that closes the file takes the log beside it away, with what was committed last. Source: SQLite, "How To Corrupt An SQLite
//! Database File", section 2.2.

use std::{
    collections::{BTreeMap, btree_map::Entry},
    fs, io,
    os::unix::fs::{FileExt as _, MetadataExt as _},
    path::Path,
    sync::{Mutex, PoisonError},
};

use hermod_sdk::{ConnectorError, ErrorKind, access::FileAccess};
use rustix::fs::Access;

/// File systems that are on another machine, or on the host of this one.
///
/// Source: `statfs(2)` and `linux/magic.h`.
const REMOTE: &[(u64, &str)] = &[
    (0x6969, "NFS"),
    (0x517b, "SMB"),
    (0xff53_4d42, "CIFS"),
    (0xfe53_4d42, "SMB2"),
    (0x0102_1997, "9P"),
    (0x5346_414f, "AFS"),
    (0x00c3_6400, "Ceph"),
    (0x6573_5546, "FUSE"),
];

/// Refuses the node's own files (I10), and names that SQLite would take for the URI of another file.
pub(super) fn check_access(path: &Path, access: FileAccess) -> Result<(), ConnectorError> {
    if path.as_os_str().as_encoded_bytes().starts_with(b"file:") {
        let message = "SQLite URIs (`file:…`) are not supported";
        return Err(ConnectorError::new(ErrorKind::Auth, message).with_mend("use a plain path"));
    }
    crate::file::disk::check_access(path, access)
}

/// Says why a file cannot be opened or made, as far as that is known before SQLite tries.
pub(super) fn look(path: &Path, creates: bool) -> Result<(), ConnectorError> {
    check_access(path, FileAccess::Write)?;
    let refused = |message: String, mend: &str| {
        Err(ConnectorError::new(ErrorKind::Auth, message).with_mend(mend))
    };
    let shown = path.display();
    let folder = crate::file::disk::parent(path);
    if !folder.is_dir() {
        let message = format!("the folder `{}` does not exist", folder.display());
        return refused(message, "make the folder, or correct `path`");
    }
    if path.is_dir() {
        let message = format!("`{shown}` is a folder");
        return refused(message, "name a file in it with `path`");
    }
    match allows(path, Access::WRITE_OK) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => {
            if !creates {
                let message = format!("the file `{shown}` does not exist");
                return refused(message, "set `create_table`, or correct `path`");
            }
        }
        Err(error)
            if matches!(
                error.kind(),
                io::ErrorKind::PermissionDenied | io::ErrorKind::ReadOnlyFilesystem
            ) =>
        {
            let message = format!("the file `{shown}` is read-only for this user");
            return refused(
                message,
                "give the user the right to write it, and its folder",
            );
        }
        Err(error) => return Err(crate::file::disk::error("open", path, error)),
        Ok(()) => {}
    }
    // The log that stands beside the file is memory that all writers share, which no network shares.
    if let Some(kind) = remote(folder)
        && uses_log(path)
    {
        let message = format!(
            "the file `{shown}` is on a network drive ({kind}), where writers with a log beside the file damage it"
        );
        return refused(
            message,
            "move the file to a disk of this machine, or run, with nobody else connected: PRAGMA journal_mode = DELETE",
        );
    }
    Ok(())
}

/// Asks whether this user may read or write a file, without opening it.
pub(super) fn allows(path: &Path, access: Access) -> io::Result<()> {
    Ok(rustix::fs::access(path, access)?)
}

/// Returns the name of a folder's file system if it is on another machine.
pub(super) fn remote(folder: &Path) -> Option<&'static str> {
    let kind = rustix::fs::statfs(folder).ok()?.f_type as u64 & 0xffff_ffff;
    let found = REMOTE.iter().find(|(known, _)| *known == kind);
    found.map(|(_, name)| *name)
}

/// Whether a database keeps its log in a file beside it.
///
/// Source: SQLite, "Database File Format", offset 18.
fn uses_log(path: &Path) -> bool {
    let mut header = [0; 19];
    read_beginning(path, &mut header).is_ok() && header[18] == 2
}

/// Reads the first bytes of a file, and leaves it open for as long as the process lives.
fn read_beginning(path: &Path, bytes: &mut [u8]) -> io::Result<()> {
    static OPEN: Mutex<BTreeMap<(u64, u64), fs::File>> = Mutex::new(BTreeMap::new());
    let found = fs::metadata(path)?;
    let mut open = OPEN.lock().unwrap_or_else(PoisonError::into_inner);
    let file = match open.entry((found.dev(), found.ino())) {
        Entry::Occupied(known) => known.into_mut(),
        Entry::Vacant(new) => new.insert(fs::File::open(path)?),
    };
    file.read_exact_at(bytes, 0)
}
