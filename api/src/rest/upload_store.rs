//! Uploaded files on disk. Each is `uploaded-files/ID/NAME` in the data directory, and never changes.

use std::{
    io,
    path::{Path, PathBuf},
    time::{Duration, UNIX_EPOCH},
};

use hermod_model::resources::UploadedFile;
use tokio::{
    fs::{self, DirBuilder, File},
    io::AsyncWriteExt,
};
use uuid::Uuid;

/// The directory of uploaded files, in the data directory.
pub const UPLOAD_DIRECTORY: &str = "uploaded-files";

/// Time limit for receiving a file. An incomplete upload that is older was cut off by a crash.
pub(super) const UPLOAD_TIMEOUT: Duration = Duration::from_mins(15);

/// The extension of an upload's directory until its file is complete.
const PARTIAL_EXTENSION: &str = "partial";

/// Most file systems allow 255 bytes.
const NAME_BYTES_MAX: usize = 200;

/// The uploaded files of this node.
pub(super) struct UploadStore {
    pub(super) directory: PathBuf,
}

impl UploadStore {
    pub(super) fn new(data_dir: &Path) -> io::Result<Self> {
        let directory = std::path::absolute(data_dir.join(UPLOAD_DIRECTORY))?;
        Ok(Self { directory })
    }

    /// Lists the complete files, newest first, and removes what a crash left of others.
    pub(super) async fn list(&self) -> io::Result<Vec<UploadedFile>> {
        let mut files = Vec::new();
        let Some(mut entries) = if_found(fs::read_dir(&self.directory).await)? else {
            return Ok(files);
        };
        while let Some(entry) = entries.next_entry().await? {
            if entry.path().extension() == Some(PARTIAL_EXTENSION.as_ref()) {
                if_found(remove_if_abandoned(&entry.path()).await)?;
            } else {
                files.extend(self.find(&entry.file_name().to_string_lossy()).await?);
            }
        }

        // IDs start with their time.
        files.sort_by(|a, b| b.id.cmp(&a.id));
        Ok(files)
    }

    pub(super) async fn find(&self, id: &str) -> io::Result<Option<UploadedFile>> {
        // I10: nothing but a UUID becomes part of a path.
        match Uuid::try_parse(id) {
            Ok(id) => if_found(self.describe(id).await),
            Err(_) => Ok(None),
        }
    }

    async fn describe(&self, id: Uuid) -> io::Result<UploadedFile> {
        let mut entries = fs::read_dir(self.directory.join(id.to_string())).await?;
        let entry = entries.next_entry().await?.ok_or(io::ErrorKind::NotFound)?;
        let metadata = entry.metadata().await?;
        let modified = metadata.modified()?.duration_since(UNIX_EPOCH);
        Ok(UploadedFile {
            id: id.to_string(),
            name: entry.file_name().to_string_lossy().into_owned(),
            path: entry.path().to_string_lossy().into_owned(),
            bytes: metadata.len(),
            uploaded_ms: modified.unwrap_or_default().as_millis() as u64,
        })
    }

    /// Creates a file that nobody sees until it is committed.
    pub(super) async fn begin(&self, name: &str) -> io::Result<PartialUpload> {
        let id = Uuid::now_v7();
        let directory = self.directory.join(format!("{id}.{PARTIAL_EXTENSION}"));
        DirBuilder::new()
            .recursive(true)
            .mode(0o700)
            .create(&directory)
            .await?;

        let file = File::create(directory.join(safe_name(name))).await?;
        Ok(PartialUpload {
            id,
            directory,
            file,
        })
    }

    /// Makes a complete file visible.
    ///
    /// # Durability
    /// The file and every directory entry that leads to it are fsynced (I1).
    pub(super) async fn commit(&self, mut upload: PartialUpload) -> io::Result<UploadedFile> {
        // Only `flush` reports that the last write failed.
        upload.file.flush().await?;
        upload.file.sync_all().await?;
        sync_directory(&upload.directory).await?;

        fs::rename(&upload.directory, upload.directory.with_extension("")).await?;
        sync_directory(&self.directory).await?;
        sync_directory(&self.directory.join("..")).await?;
        self.describe(upload.id).await
    }

    pub(super) async fn delete(&self, file: &UploadedFile) -> io::Result<()> {
        if_found(fs::remove_dir_all(self.directory.join(&file.id)).await)?;
        sync_directory(&self.directory).await
    }
}

/// A file that is being received. It is deleted unless it is committed.
pub(super) struct PartialUpload {
    pub(super) id: Uuid,
    directory: PathBuf,
    file: File,
}

impl PartialUpload {
    pub(super) async fn write(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.file.write_all(bytes).await
    }
}

impl Drop for PartialUpload {
    fn drop(&mut self) {
        if let Err(error) = if_found(std::fs::remove_dir_all(&self.directory)) {
            tracing::warn!(%error, "cannot remove an incomplete upload");
        }
    }
}

/// Deletes the uploads that a crash has cut off (I15).
pub async fn remove_abandoned_uploads(data_dir: &Path) -> io::Result<()> {
    let Some(mut entries) = if_found(fs::read_dir(data_dir.join(UPLOAD_DIRECTORY)).await)? else {
        return Ok(());
    };

    // I13: one upload does not keep the others from being deleted.
    let mut result = Ok(());
    while let Some(entry) = entries.next_entry().await? {
        if entry.path().extension() == Some(PARTIAL_EXTENSION.as_ref())
            && let Err(error) = if_found(remove_if_abandoned(&entry.path()).await)
        {
            result = Err(error);
        }
    }
    result
}

async fn remove_if_abandoned(directory: &Path) -> io::Result<()> {
    let age = fs::metadata(directory).await?.modified()?.elapsed();
    if age.is_ok_and(|age| age > 2 * UPLOAD_TIMEOUT) {
        fs::remove_dir_all(directory).await?;
    }
    Ok(())
}

async fn sync_directory(directory: &Path) -> io::Result<()> {
    File::open(directory).await?.sync_all().await
}

fn if_found<T>(result: io::Result<T>) -> io::Result<Option<T>> {
    match result {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        other => other.map(Some),
    }
}

/// Returns a name that is one visible path component, and holds no `${…}` reference or pattern.
fn safe_name(name: &str) -> String {
    let base = name.rsplit(['/', '\\']).next().unwrap_or_default();
    let mut safe = base.replace(|c: char| !c.is_alphanumeric() && !" .-()".contains(c), "_");
    // The end is kept, because it has the extension.
    while safe.len() > NAME_BYTES_MAX {
        safe.remove(0);
    }

    match safe.trim_matches(['.', ' ']) {
        "" => "file".to_owned(),
        trimmed => trimmed.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn i10_name_stays_one_plain_path_component() {
        for (name, expected) in [
            ("Umsätze (2026).csv", "Umsätze (2026).csv"),
            ("../../a.csv", "a.csv"),
            ("C:\\data\\a.csv", "a.csv"),
            ("..", "file"),
            (".${env:A}\n*", "__env_A___"),
        ] {
            assert_eq!(safe_name(name), expected);
        }
        assert_eq!(safe_name(&"ä".repeat(200)).len(), NAME_BYTES_MAX);
    }

    #[tokio::test]
    async fn incomplete_upload_is_never_listed_and_leaves_nothing() {
        let data_dir = tempfile::tempdir().unwrap();
        let store = UploadStore::new(data_dir.path()).unwrap();
        let entries = || std::fs::read_dir(&store.directory).unwrap().count();

        let mut upload = store.begin("a.csv").await.unwrap();
        upload.write(b"id\n").await.unwrap();
        assert!(store.list().await.unwrap().is_empty());
        assert_eq!(entries(), 1);
        drop(upload);
        assert_eq!(entries(), 0);

        let crashed = store.begin("a.csv").await.unwrap();
        let directory = std::fs::File::open(&crashed.directory).unwrap();
        directory.set_modified(UNIX_EPOCH).unwrap();
        assert!(store.list().await.unwrap().is_empty());
        assert_eq!(entries(), 0);
        assert!(store.find("..").await.unwrap().is_none());
    }
}
