//! Exposes the simulated disk as a FUSE file system. The log uses the same system calls as in
//! production, and unsynced data is still lost in a simulated power loss.

use std::collections::BTreeMap;
use std::ffi::OsStr;
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, UNIX_EPOCH};

use fuser::{
    BackgroundSession, Config, Errno, FallocateFlags, FileAttr, FileHandle, FileType, Filesystem,
    FopenFlags, Generation, INodeNo, LockOwner, Mode, OpenFlags, Owner, RenameFlags, ReplyAttr,
    ReplyCreate, ReplyData, ReplyDirectory, ReplyEmpty, ReplyEntry, ReplyOpen, ReplyStatfs,
    ReplyWrite, Request, SecurityContext, SetAttr, WriteFlags,
};
use hermod_wal::disk::{Disk, DiskFile, FileAccessMode, SimDisk};
use tempfile::TempDir;

/// The directory of the simulated disk that is mounted.
const DIR: &str = "/log";
/// Disables kernel caching, so that every request reaches the simulated disk.
const TTL: Duration = Duration::ZERO;
const BLOCK: u32 = 4096;

/// A mounted simulated disk.
pub(super) struct FuseMount {
    session: Option<BackgroundSession>,
    mount_point: TempDir,
}

impl FuseMount {
    /// Mounts the log directory of `disk`.
    pub(super) fn new(disk: &SimDisk) -> io::Result<Self> {
        let mount_point = tempfile::tempdir()?;
        let volume = SimFilesystem::new(disk)?;
        let session = fuser::spawn_mount(volume, mount_point.path(), &Config::default())?;
        Ok(Self {
            session: Some(session),
            mount_point,
        })
    }

    pub(super) fn path(&self) -> &Path {
        self.mount_point.path()
    }
}

impl Drop for FuseMount {
    fn drop(&mut self) {
        let unmounted = self.session.take().map(BackgroundSession::umount_and_join);
        if !std::thread::panicking() {
            unmounted.unwrap().unwrap();
        }
    }
}

#[derive(Default)]
struct InodeTable {
    names: BTreeMap<String, u64>,
    /// Files by inode number, starting at 2 (1 is the directory). Unlinked files stay open.
    files: BTreeMap<u64, Arc<dyn DiskFile>>,
}

struct SimFilesystem {
    disk: SimDisk,
    inodes: Mutex<InodeTable>,
}

fn path(name: &str) -> PathBuf {
    Path::new(DIR).join(name)
}

fn errno(error: &io::Error) -> Errno {
    match error.kind() {
        ErrorKind::NotFound => Errno::ENOENT,
        ErrorKind::AlreadyExists => Errno::EEXIST,
        ErrorKind::StorageFull => Errno::ENOSPC,
        _ => Errno::EIO,
    }
}

fn attributes(number: u64, bytes: Option<u64>) -> FileAttr {
    let size = bytes.unwrap_or_default();
    FileAttr {
        ino: INodeNo(number),
        size,
        blocks: size.div_ceil(512),
        atime: UNIX_EPOCH,
        mtime: UNIX_EPOCH,
        ctime: UNIX_EPOCH,
        crtime: UNIX_EPOCH,
        kind: if bytes.is_some() {
            FileType::RegularFile
        } else {
            FileType::Directory
        },
        perm: 0o700,
        nlink: 1,
        uid: rustix::process::getuid().as_raw(),
        gid: rustix::process::getgid().as_raw(),
        rdev: 0,
        flags: 0,
        blksize: BLOCK,
    }
}

impl InodeTable {
    fn add(&mut self, name: String, file: Arc<dyn DiskFile>) -> u64 {
        let number = self.files.keys().next_back().map_or(2, |last| last + 1);
        self.files.insert(number, file);
        self.names.insert(name, number);
        number
    }

    fn file(&self, number: INodeNo) -> io::Result<&Arc<dyn DiskFile>> {
        let file = self.files.get(&number.into());
        file.ok_or_else(|| ErrorKind::NotFound.into())
    }

    fn attributes(&self, number: INodeNo) -> io::Result<FileAttr> {
        if number == INodeNo::ROOT {
            return Ok(attributes(1, None));
        }
        Ok(attributes(number.into(), Some(self.file(number)?.bytes()?)))
    }

    fn lookup(&self, name: &OsStr) -> io::Result<INodeNo> {
        let number = self.names.get(name.to_str().unwrap_or_default());
        number
            .map(|number| INodeNo(*number))
            .ok_or_else(|| ErrorKind::NotFound.into())
    }
}

impl SimFilesystem {
    fn new(disk: &SimDisk) -> io::Result<Self> {
        let mut inodes = InodeTable::default();
        for entry in disk.list(Path::new(DIR))? {
            let file = disk.open(&path(&entry.name), FileAccessMode::Write)?;
            inodes.add(entry.name, file);
        }
        Ok(Self {
            disk: disk.clone(),
            inodes: Mutex::new(inodes),
        })
    }

    fn inodes(&self) -> MutexGuard<'_, InodeTable> {
        self.inodes.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns an open file for use outside the lock, because a sync can be slow.
    fn file(&self, number: INodeNo) -> io::Result<Arc<dyn DiskFile>> {
        self.inodes().file(number).cloned()
    }

    fn create(&self, name: &OsStr) -> io::Result<FileAttr> {
        let name = name.to_str().unwrap_or_default();
        let file = self.disk.open(&path(name), FileAccessMode::Fill)?;
        let mut inodes = self.inodes();
        let number = inodes.add(name.to_owned(), file);
        inodes.attributes(INodeNo(number))
    }

    fn link(&self, number: INodeNo, to: &OsStr) -> io::Result<FileAttr> {
        let mut inodes = self.inodes();
        let mut names = inodes.names.iter();
        let from = names.find(|(_, inode)| **inode == u64::from(number));
        let from = from.map(|(name, _)| path(name));
        let to = to.to_str().unwrap_or_default();
        self.disk.link(&from.unwrap_or_default(), &path(to))?;
        inodes.names.insert(to.to_owned(), number.into());
        inodes.attributes(number)
    }

    fn rename(&self, from: &OsStr, to: &OsStr) -> io::Result<()> {
        let mut inodes = self.inodes();
        let [from, to] = [from, to].map(|name| name.to_str().unwrap_or_default());
        self.disk.rename(&path(from), &path(to))?;
        if let Some(number) = inodes.names.remove(from) {
            inodes.names.insert(to.to_owned(), number);
        }
        Ok(())
    }

    fn remove(&self, name: &OsStr) -> io::Result<()> {
        let mut inodes = self.inodes();
        let name = name.to_str().unwrap_or_default();
        self.disk.remove(&path(name))?;
        inodes.names.remove(name);
        Ok(())
    }
}

fn send_reply(reply: ReplyEmpty, outcome: io::Result<()>) {
    match outcome {
        Ok(()) => reply.ok(),
        Err(error) => reply.error(errno(&error)),
    }
}

impl Filesystem for SimFilesystem {
    fn lookup(&self, _: &Request, _: INodeNo, name: &OsStr, reply: ReplyEntry) {
        let inodes = self.inodes();
        match inodes
            .lookup(name)
            .and_then(|number| inodes.attributes(number))
        {
            Ok(attrs) => reply.entry(&TTL, &attrs, Generation(0)),
            Err(error) => reply.error(errno(&error)),
        }
    }

    fn getattr(&self, _: &Request, number: INodeNo, _: Option<FileHandle>, reply: ReplyAttr) {
        match self.inodes().attributes(number) {
            Ok(attrs) => reply.attr(&TTL, &attrs),
            Err(error) => reply.error(errno(&error)),
        }
    }

    /// Ignores times and modes. Truncation is unsupported, in which case the log deletes the file
    /// in one step.
    fn setattr(
        &self,
        _: &Request,
        number: INodeNo,
        changes: SetAttr,
        _: Option<FileHandle>,
        _kill: bool,
        reply: ReplyAttr,
    ) {
        match self.inodes().attributes(number) {
            Ok(attrs) if changes.size.is_none_or(|size| size == attrs.size) => {
                reply.attr(&TTL, &attrs);
            }
            Ok(_) => reply.error(Errno::EOPNOTSUPP),
            Err(error) => reply.error(errno(&error)),
        }
    }

    fn create(
        &self,
        _: &Request,
        _: INodeNo,
        name: &OsStr,
        _mode: Mode,
        _umask: Mode,
        _: OpenFlags,
        _kill: bool,
        _: Owner,
        _: &[SecurityContext<'_>],
        reply: ReplyCreate,
    ) {
        match self.create(name) {
            Ok(created) => reply.created(
                &TTL,
                &created,
                Generation(0),
                FileHandle(0),
                FopenFlags::FOPEN_DIRECT_IO,
            ),
            Err(error) => reply.error(errno(&error)),
        }
    }

    fn open(&self, _: &Request, _: INodeNo, _: OpenFlags, _kill: bool, reply: ReplyOpen) {
        // Use direct I/O, because the simulated disk models its own page cache.
        reply.opened(FileHandle(0), FopenFlags::FOPEN_DIRECT_IO);
    }

    fn read(
        &self,
        _: &Request,
        number: INodeNo,
        _: FileHandle,
        offset: u64,
        size: u32,
        _: OpenFlags,
        _: Option<LockOwner>,
        reply: ReplyData,
    ) {
        let mut buffer = vec![0; size as usize];
        let read = self
            .file(number)
            .and_then(|file| file.read_at(&mut buffer, offset));
        match read {
            Ok(read) => reply.data(&buffer[..read]),
            Err(error) => reply.error(errno(&error)),
        }
    }

    fn write(
        &self,
        _: &Request,
        number: INodeNo,
        _: FileHandle,
        offset: u64,
        data: &[u8],
        _: WriteFlags,
        _: OpenFlags,
        _: Option<LockOwner>,
        reply: ReplyWrite,
    ) {
        let written = self
            .file(number)
            .and_then(|file| file.write_at(data, offset));
        match written {
            Ok(()) => reply.written(data.len() as u32),
            Err(error) => reply.error(errno(&error)),
        }
    }

    fn fallocate(
        &self,
        _: &Request,
        number: INodeNo,
        _: FileHandle,
        offset: u64,
        length: u64,
        mode: FallocateFlags,
        reply: ReplyEmpty,
    ) {
        if !mode.is_empty() {
            return reply.error(Errno::EOPNOTSUPP);
        }
        let file = self.file(number);
        send_reply(reply, file.and_then(|file| file.allocate(offset + length)));
    }

    fn flush(&self, _: &Request, _: INodeNo, _: FileHandle, _: LockOwner, reply: ReplyEmpty) {
        reply.ok();
    }

    fn fsync(&self, _: &Request, number: INodeNo, _: FileHandle, _data: bool, reply: ReplyEmpty) {
        send_reply(reply, self.file(number).and_then(|file| file.sync_data()));
    }

    fn fsyncdir(&self, _: &Request, _: INodeNo, _: FileHandle, _data: bool, reply: ReplyEmpty) {
        send_reply(reply, self.disk.sync_dir(Path::new(DIR)));
    }

    fn readdir(
        &self,
        _: &Request,
        _: INodeNo,
        _: FileHandle,
        offset: u64,
        mut reply: ReplyDirectory,
    ) {
        let inodes = self.inodes();
        let names = inodes.names.iter().enumerate().skip(offset as usize);
        for (index, (name, number)) in names {
            if reply.add(
                INodeNo(*number),
                index as u64 + 1,
                FileType::RegularFile,
                name,
            ) {
                break;
            }
        }
        reply.ok();
    }

    fn rename(
        &self,
        _: &Request,
        _: INodeNo,
        from: &OsStr,
        _: INodeNo,
        to: &OsStr,
        _: RenameFlags,
        _: Option<Owner>,
        reply: ReplyEmpty,
    ) {
        send_reply(reply, self.rename(from, to));
    }

    fn link(&self, _: &Request, number: INodeNo, _: INodeNo, to: &OsStr, reply: ReplyEntry) {
        match self.link(number, to) {
            Ok(attrs) => reply.entry(&TTL, &attrs, Generation(0)),
            Err(error) => reply.error(errno(&error)),
        }
    }

    fn unlink(&self, _: &Request, _: INodeNo, name: &OsStr, reply: ReplyEmpty) {
        send_reply(reply, self.remove(name));
    }

    fn statfs(&self, _: &Request, _: INodeNo, reply: ReplyStatfs) {
        let blocks = 1 << 28;
        reply.statfs(blocks, blocks, blocks, 1 << 20, 1 << 20, BLOCK, 255, BLOCK);
    }
}
