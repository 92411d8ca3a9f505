use std::sync::Mutex;

use super::*;

const EIO: i32 = -5;
const ENOSPC: i32 = -28;

/// Records the calls made by the synchronous fallback.
#[derive(Debug, Default)]
struct RecordingFile(Mutex<Vec<(&'static str, u64, usize)>>);

impl DiskFile for RecordingFile {
    fn read_at(&self, _: &mut [u8], _: u64) -> io::Result<usize> {
        Err(io::ErrorKind::Unsupported.into())
    }

    fn write_at(&self, bytes: &[u8], offset: u64) -> io::Result<()> {
        lock(&self.0).push(("write", offset, bytes.len()));
        Ok(())
    }

    fn sync_data(&self) -> io::Result<()> {
        lock(&self.0).push(("sync", 0, 0));
        Ok(())
    }

    fn bytes(&self) -> io::Result<u64> {
        Ok(0)
    }
}

/// Returns the fallback calls made to finish a 100-byte group at offset 1000, and the result.
fn finish_group(
    write: Option<i32>,
    sync: Option<i32>,
) -> (Vec<(&'static str, u64, usize)>, io::Result<()>) {
    let file = RecordingFile::default();
    let result = UringCompletions { write, sync }.finish(&file, &[7; 100], 1000);
    (file.0.into_inner().unwrap(), result)
}

#[test]
fn incomplete_operations_fall_back_to_system_calls() {
    let interrupted = [
        Some(-Errno::INTR.raw_os_error()),
        Some(-Errno::AGAIN.raw_os_error()),
        Some(-Errno::CANCELED.raw_os_error()),
        None,
    ];
    let (calls, result) = finish_group(Some(100), Some(0));
    assert!(result.is_ok() && calls.is_empty(), "{calls:?}");
    for sync in interrupted {
        let (calls, result) = finish_group(Some(100), sync);
        assert!(result.is_ok());
        assert_eq!(calls, [("sync", 0, 0)]);
        let (calls, result) = finish_group(Some(60), sync);
        assert!(result.is_ok());
        assert_eq!(calls, [("write", 1060, 40), ("sync", 0, 0)]);
        for write in interrupted {
            let (calls, result) = finish_group(write, sync);
            assert!(result.is_ok());
            assert_eq!(calls, [("write", 1000, 100), ("sync", 0, 0)]);
        }
    }
    // A sync that did not wait for the write to complete guarantees nothing.
    let (calls, result) = finish_group(Some(60), Some(0));
    assert!(result.is_ok());
    assert_eq!(calls, [("write", 1060, 40), ("sync", 0, 0)]);
}

#[test]
fn i7_errors_are_propagated_without_retry() {
    let cancelled = Some(-Errno::CANCELED.raw_os_error());
    for (write, sync, code) in [
        (Some(EIO), cancelled, EIO),
        (Some(ENOSPC), cancelled, ENOSPC),
        (Some(100), Some(EIO), EIO),
        // The sync failed even though it did not wait for the write. The kernel will not report
        // that error again.
        (Some(60), Some(EIO), EIO),
    ] {
        let (calls, result) = finish_group(write, sync);
        assert_eq!(result.unwrap_err().raw_os_error(), Some(-code));
        assert!(calls.is_empty(), "{calls:?}");
    }
}

#[test]
fn failed_ring_is_abandoned_and_group_falls_back_to_system_calls() {
    // The kernel rejects submissions to a disabled ring.
    let ring = match IoUring::builder().setup_r_disabled().build(2) {
        Ok(ring) => ring,
        Err(error) => {
            eprintln!("skipped: no io_uring here: {error}");
            return;
        }
    };
    let file = tempfile::tempfile().unwrap();
    let uring_file = UringFile {
        file: NativeFile(file),
        ring: Arc::new(SharedIoUring(Mutex::new(Some(ring)))),
    };
    for (offset, bytes) in [(0, b"one"), (3, b"two")] {
        uring_file.write_and_sync(bytes, offset).unwrap();
        assert!(lock(&uring_file.ring.0).is_none());
    }
    let mut buffer = [0; 6];
    assert_eq!(uring_file.read_at(&mut buffer, 0).unwrap(), 6);
    assert_eq!(&buffer, b"onetwo");
}

#[test]
fn kernel_errors_are_propagated() {
    let disk = match UringDisk::new() {
        Ok(disk) => disk,
        Err(error) => {
            eprintln!("skipped: no io_uring here: {error}");
            return;
        }
    };
    let full = disk
        .open(Path::new("/dev/full"), FileAccessMode::Write)
        .unwrap();
    let error = full.write_and_sync(&[1; 5000], 0).unwrap_err();
    assert!(crate::disk::is_out_of_space(&error), "{error}");
    // The ring is still usable.
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("file");
    fs::write(&path, [0; 10]).unwrap();
    let file = disk.open(&path, FileAccessMode::Write).unwrap();
    file.write_and_sync(b"there", 2).unwrap();
    assert!(lock(&disk.0.0).is_some());
    assert_eq!(fs::read(&path).unwrap(), b"\0\0there\0\0\0");
    let unwritable = UringFile {
        file: NativeFile(fs::File::open(&path).unwrap()),
        ring: Arc::clone(&disk.0),
    };
    let error = unwritable.write_and_sync(b"no", 0).unwrap_err();
    assert_eq!(
        error.raw_os_error(),
        Some(Errno::BADF.raw_os_error()),
        "{error}"
    );
}
