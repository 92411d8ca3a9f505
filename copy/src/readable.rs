//! Proves that a source can be read, before `--replace` deletes anything.

use std::{path::Path, time::Duration};

use hermod_connectors::internal::exchange::ensure_whole_file;
use hermod_engine::WorkflowPlan;
use hermod_host::error::CommandError;
use hermod_sdk::{
    ConnectorError, ErrorKind, Position, ReadLimit, ReadOutcome, Source, SourceContext,
    SourceFactory,
};
use tokio::time::{Instant, timeout};

use super::{
    document::{file_source_config, source_of},
    error::failed,
    folder::matching_files,
    request::CopyRequest,
    target::{self, OccupiedTable},
};

const READ_LIMIT: ReadLimit = ReadLimit {
    messages: 4096,
    bytes: 4 << 20,
};

/// How long a source that has opened may stay silent before it is taken to have no rows.
const SILENCE_MAX: Duration = Duration::from_secs(5);
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// Reads each file of a path or a pattern, and fails unless it is a whole file of its format.
pub(crate) async fn read_files(request: &CopyRequest, path: &Path) -> Result<(), CommandError> {
    let config = file_source_config(request)?;
    let files = matching_files(path);

    tokio::task::spawn_blocking(move || {
        files
            .iter()
            .try_for_each(|file| ensure_whole_file(file, &config))
    })
    .await
    .map_err(failed)?
    .map_err(|error| unreadable(&error))
}

/// Reads all tables of a SQLite file to their end, since any page may be damaged.
pub(crate) async fn read_sqlite(plan: &WorkflowPlan) -> Result<(), CommandError> {
    let (source, cx) = source_of(plan);
    match read_to_end(&*source, None, cx).await {
        Ok(_) => Ok(()),
        Err(error) => Err(unreadable(&error)),
    }
}

/// Reads all selected columns of the first row of each of a server's tables. `plan` must be that of
/// a one-time copy.
pub(crate) async fn read_first_rows(plan: &WorkflowPlan) -> Result<(), CommandError> {
    let (source, cx) = source_of(plan);
    let Some(catalog) = source.table_source(&cx) else {
        return Ok(());
    };

    for table in catalog.tables().await.map_err(|error| unreadable(&error))? {
        let result = match catalog.open(&table).await {
            Ok(Some(mut scan)) => target::read_first_row(&mut *scan).await,
            // Documents with too many different fields to be compared can still be copied.
            Err(error) if error.kind() == ErrorKind::Invalid => Ok(()),
            other => other.map(drop),
        };
        result.map_err(|error| {
            unreadable(&error.reworded(format!("`{}`: {}", table.name, error.report())))
        })?;
    }
    Ok(())
}

/// Starts a database's source as the copy will, and then removes what that has created. Fails if the
/// source does, or if it leaves out a table whose target is about to be emptied.
pub(crate) async fn rehearse(
    plan: &WorkflowPlan,
    replaced: &[OccupiedTable],
) -> Result<(), CommandError> {
    let (factory, cx) = source_of(plan);
    let report = async {
        let mut source = factory.open(None, cx.clone()).await?;
        let result = read_until_started(&mut *source).await;
        let report = source.report();
        source.close().await?;
        result.map(|()| report)
    }
    .await;
    let removed = match factory.traces(&cx) {
        Some(_) => factory.remove(&cx).await,
        None => Ok(()),
    };
    let report = report
        .and_then(|report| removed.map(|()| report))
        .map_err(|error| unreadable(&error))?;

    for table in report.tables {
        if let Some(reason) = table.not_captured
            && replaced
                .iter()
                .any(|target| target.source.qualified_table() == table.name)
        {
            return Err(failed(format!(
                "nothing was deleted, because `{}` cannot be copied: {reason}",
                table.name
            )));
        }
    }
    Ok(())
}

/// Reads a source that ends, and returns its last position if it had anything after `start`.
pub(crate) async fn read_to_end(
    factory: &dyn SourceFactory,
    start: Option<Position>,
    cx: SourceContext,
) -> Result<Option<Position>, ConnectorError> {
    let mut source = factory.open(start, cx).await?;
    source.mark_each(false);

    let mut end = None;
    while let ReadOutcome::Batch(batch) = source.read(READ_LIMIT).await? {
        end = Some(batch.position);
    }
    source.close().await?;
    Ok(end)
}

async fn read_until_started(source: &mut dyn Source) -> Result<(), ConnectorError> {
    let deadline = Instant::now() + SILENCE_MAX;
    let mut has_read = false;
    while Instant::now() < deadline && (!has_read || source.report().tables.is_empty()) {
        match timeout(POLL_INTERVAL, source.read(READ_LIMIT)).await {
            Ok(Ok(ReadOutcome::Batch(batch))) => has_read |= !batch.messages.is_empty(),
            Ok(Err(error)) if !error.is_reopen() => return Err(error),
            Ok(_) => break,
            Err(_) => {}
        }
    }
    Ok(())
}

fn unreadable(error: &ConnectorError) -> CommandError {
    failed(format!(
        "nothing was deleted, because the source cannot be read: {}",
        error.report()
    ))
}
