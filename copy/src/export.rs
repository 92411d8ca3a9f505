//! Targets that are assembled once all rows are there: Parquet, compressed files, a folder with a
//! file per table, and objects in a bucket.

mod target;

use std::{
    fs,
    path::{Path, PathBuf},
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering::Relaxed},
    },
};

use hermod_connectors::internal::exchange::TableExport;
use hermod_engine::WorkflowPlan;
use hermod_host::{
    data_dir::{file_failure, sync_parent},
    error::CommandError,
};
use hermod_sdk::Message;

use super::{
    error::{ConnectorResult, refused},
    observer::CopyEvent,
    report::count_written_file,
    request::CopyRequest,
    state,
};
use target::ExportFolder;
pub(crate) use target::ExportTarget;

/// An export in progress.
pub(crate) struct FileExport {
    target: Arc<ExportTarget>,
    /// Each table, with the name of its file.
    files: Vec<(Message, String)>,
    /// Where the files are until all are complete.
    staging: PathBuf,
    sink: TableExport,
    /// Whether the target had one of the files when the export began.
    pub(crate) replaces_files: bool,
    /// The number of rows that the finished files were found to have.
    counted_rows: AtomicU64,
}

impl FileExport {
    /// Checks the target, and starts with empty files. `directory` is the copy's own.
    pub(crate) async fn begin(
        request: &CopyRequest,
        target: &Arc<ExportTarget>,
        tables: &[Message],
        directory: &Path,
    ) -> Result<Self, CommandError> {
        let staging = directory.join("export");
        let is_one_table = !request.from.is_database() || !target.has_file_per_table();

        // The rows of a file that is copied without types belong to no table.
        let unnamed = [Message::new("", hermod_sdk::Payload::absent())];
        let tables = if tables.is_empty() { &unnamed } else { tables };

        let mut export = Self {
            replaces_files: false,
            target: Arc::clone(target),
            files: target.file_names(tables)?,
            sink: TableExport::new(staging.clone(), target.format.clone(), is_one_table)
                .at_target()?,
            staging,
            counted_rows: AtomicU64::default(),
        };
        export.replaces_files = export.ensure_may_write(request).await?;

        state::remove(&export.staging)?;
        fs::create_dir_all(&export.staging)
            .map_err(|error| file_failure(&export.staging, &error))?;
        Ok(export)
    }

    /// Sends a plan's rows to the files.
    pub(crate) fn attach(&self, plan: &mut WorkflowPlan) {
        plan.sinks[0].factory = Arc::new(self.sink.clone());
    }

    pub(crate) fn counted_rows(&self) -> u64 {
        self.counted_rows.load(Relaxed)
    }

    /// Returns whether a file would be replaced, and fails if that was not requested.
    async fn ensure_may_write(&self, request: &CopyRequest) -> Result<bool, CommandError> {
        // A bucket is listed in any case, so that wrong credentials show before the rows are read.
        let mut names = self.files.iter().map(|(_, name)| name);
        let existing = match &self.target.folder {
            ExportFolder::Local(folder) => names.find(|name| folder.join(name).exists()),
            ExportFolder::Bucket(folder) => {
                let (listed, _) = folder.open()?.list(&folder.prefix).await.at_target()?;
                names.find(|name| listed.contains(name))
            }
        };

        match existing {
            Some(name) if !request.arguments.replace => Err(refused(
                format!(
                    "nothing was copied, because `{}` already exists",
                    self.target.folder.join(name)
                ),
                "add `--replace` to overwrite it",
            )),
            _ => Ok(existing.is_some()),
        }
    }

    /// Completes all files, and only then moves them to the target.
    pub(crate) async fn finish(&self, request: &CopyRequest) -> Result<(), CommandError> {
        let mut finished = Vec::new();
        for (table, name) in &self.files {
            let path = self.complete(table).await?;
            if request.arguments.verify {
                let rows = count_written_file(&path, self.target.delimiter())
                    .await
                    .at_target()?;
                self.counted_rows.fetch_add(rows, Relaxed);
            }
            finished.push((path, name));
        }

        if let Some(table) = self.sink.unfinished_table() {
            let message = format!(
                "nothing was written, because the table `{table}` appeared while the copy started"
            );
            return Err(super::error::failed(message));
        }

        // Somebody may have created a file in the meantime.
        self.ensure_may_write(request).await?;
        match &self.target.folder {
            ExportFolder::Local(folder) => {
                for (path, name) in &finished {
                    let target = folder.join(name);
                    publish(path, &target).map_err(|error| file_failure(&target, &error))?;
                }
            }
            ExportFolder::Bucket(folder) => {
                request.report(CopyEvent::Uploading(folder.to_string()));
                let bucket = folder.open()?;
                for (path, name) in &finished {
                    bucket
                        .upload(path, &format!("{}{name}", folder.prefix))
                        .await
                        .at_target()?;
                }
            }
        }
        state::remove(&self.staging)
    }

    async fn complete(&self, table: &Message) -> Result<PathBuf, CommandError> {
        let sink = self.sink.clone();
        let table = table.clone();
        let compression = self.target.compression;

        let completion = tokio::task::spawn_blocking(move || {
            let path = sink.finish(&table)?;
            let Some(compression) = compression else {
                return Ok(path);
            };
            let compressed = path.with_extension("compressed");
            compression
                .compress(&path, &compressed)
                .map(|()| compressed)
        });
        completion.await.map_err(super::error::failed)?.at_target()
    }
}

/// Moves a file into place, also from another file system.
///
/// # Durability
/// The target is either the old file or the whole new one, and is on disk when this returns.
pub(crate) fn publish(file: &Path, target: &Path) -> std::io::Result<()> {
    if let Some(folder) = target.parent() {
        fs::create_dir_all(folder)?;
    }

    let partial = super::endpoint::partial_path(target);
    fs::rename(file, &partial).or_else(|_| fs::copy(file, &partial).map(drop))?;
    if let Ok(old) = target.metadata() {
        fs::set_permissions(&partial, old.permissions())?;
    }
    fs::File::open(&partial)?.sync_all()?;

    fs::rename(&partial, target)?;
    sync_parent(target)
}
