//! Starts and resumes the change stream, and tells gaps from failures that lose nothing (I12).

use std::time::Duration;

use bson::{Timestamp, raw::RawBson, rawdoc};
use hermod_sdk::{ConnectorError, ErrorKind, GapRemedy};
use tokio::time::timeout;

use super::{MongodbReader, now_ms};
use crate::mongodb::{
    client::cursor::MongodbCursorBatch,
    error::MongodbCommandError,
    source::{
        change_stream::MongodbChangeStream,
        config::MongodbSnapshot,
        history::{DeploymentIdentity, HistoryBreak, check_oplog},
        position::{StreamStart, encode_token, token_time},
    },
};

/// The server reports lost history at the first oplog entry, so a slower probe has passed that.
const HISTORY_PROBE_TIMEOUT: Duration = Duration::from_secs(2);

/// Number of empty batches after which a member counts as lagging behind the last change.
const PROBE_BATCHES_MAX: u32 = 20;

/// The error for a resume token whose event the server cannot reproduce.
const CHANGE_STREAM_FATAL_ERROR: i32 = 280;

impl MongodbReader {
    /// Moves the position to the present, before a snapshot of everything unless that is disabled.
    pub(super) async fn start_over(&mut self, truncates: bool) -> Result<(), ConnectorError> {
        if self.follows_changes() {
            self.start_stream().await?;
        }
        if self.takes_snapshots() {
            self.begin_snapshot(Vec::new(), truncates);
        }
        if !truncates {
            self.position.round = 0;
        }
        self.emit_position();
        Ok(())
    }

    /// Moves the position to the present at a user's request, whatever `snapshot` says.
    pub(super) async fn skip_gap(&mut self, remedy: GapRemedy) -> Result<(), ConnectorError> {
        self.start_stream().await?;
        if remedy == GapRemedy::Snapshot {
            self.begin_snapshot(Vec::new(), true);
        }
        self.emit_position();
        Ok(())
    }

    async fn start_stream(&mut self) -> Result<(), ConnectorError> {
        let mut stream = self.open_stream(&StreamStart::Now).await?;
        let batch = stream
            .next()
            .await
            .map_err(|failure| self.classify(failure))?;
        let token = batch
            .as_ref()
            .and_then(MongodbCursorBatch::resume_token)
            .ok_or_else(|| {
                let message = "the server did not return a resume token for the change stream";
                ConnectorError::new(ErrorKind::ACTION_REQUIRED, message)
            })?;

        // The clock of another deployment may be behind, and its tokens must not count as old.
        if !self.position.precedes(token) {
            self.position.started_ms = now_ms().max(self.position.started_ms + 1);
        }
        self.position.set_token(encode_token(token)?);
        self.position.last_change = None;
        self.cluster_time = batch.as_ref().and_then(MongodbCursorBatch::cluster_time);
        self.stream = Some(stream);

        // A read waits until a majority has the token's time. If a crash could still undo that
        // write, the deployment would look restored afterward.
        let collection = self.scope.single().unwrap_or("hermod_probe");
        self.query(collection)
            .find_by_ids(rawdoc! {}, &[RawBson::Null])
            .await?;
        self.position.deployment = DeploymentIdentity::read(&self.client).await?;
        Ok(())
    }

    /// Opens the change stream at the position.
    pub(super) async fn resume_stream(&mut self) -> Result<MongodbChangeStream, ConnectorError> {
        self.check_deployment().await?;
        self.open_stream(&self.position.stream_start()?).await
    }

    async fn open_stream(
        &mut self,
        start: &StreamStart,
    ) -> Result<MongodbChangeStream, ConnectorError> {
        MongodbChangeStream::open(&self.client, &self.scope, self.config.images, start)
            .await
            .map_err(|failure| self.classify(failure))
    }

    /// Finishing a snapshot is pointless if the changes since its start are gone.
    pub(super) async fn check_history(&mut self) -> Result<(), ConnectorError> {
        self.check_deployment().await?;

        let start = match self.position.timestamp() {
            Some(time) => StreamStart::At(time),
            None => self.position.stream_start()?,
        };
        let mut probe = MongodbChangeStream::probe(&self.client, &self.scope, &start)
            .await
            .map_err(|failure| self.classify(failure))?;
        let opened = probe
            .next()
            .await
            .map_err(|failure| self.classify(failure))?;
        self.cluster_time = opened.and_then(|batch| batch.cluster_time());

        match timeout(HISTORY_PROBE_TIMEOUT, probe.next()).await {
            Ok(Err(failure)) => Err(self.classify(failure)),
            _ => Ok(()),
        }
    }

    /// Fails with a gap if the deployment's history does not lead through the position.
    async fn check_deployment(&mut self) -> Result<(), ConnectorError> {
        let identity = DeploymentIdentity::read(&self.client).await?;
        if let Some(time) = self.position.timestamp()
            && let Some(cause) = check_oplog(&self.client, time).await?
        {
            return Err(self.gap(cause));
        }
        if identity.contradicts(&self.position.deployment)? {
            return Err(self.gap(HistoryBreak::Replaced));
        }

        if let Some((time, increment)) = self.position.last_change {
            match self.lacks_event_at(Timestamp { time, increment }).await {
                Ok(true) => return Err(self.gap(HistoryBreak::Replaced)),
                Ok(false) => {}
                // The last change of a quiet collection may have left the oplog long ago.
                Err(MongodbCommandError::Server(error)) if !error.is_transient() => {}
                Err(failure) => return Err(self.classify(failure)),
            }
        }
        self.position.deployment.update(identity);
        Ok(())
    }

    /// Returns whether the change stream passes a time without an event.
    async fn lacks_event_at(&mut self, time: Timestamp) -> Result<bool, MongodbCommandError> {
        let start = StreamStart::At(time);
        let mut probe = MongodbChangeStream::probe(&self.client, &self.scope, &start).await?;
        for _ in 0..PROBE_BATCHES_MAX {
            let Some(batch) = probe.next().await? else {
                break;
            };
            if let Some(event) = batch.documents()?.first() {
                return Ok(event.get_document("_id").ok().and_then(token_time) > Some(time));
            }
            if batch.resume_token().and_then(token_time) > Some(time) {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Handles a failure of the change stream, which is opened again if this succeeds.
    ///
    /// The token of a split event is not found again if the looked-up document has since shrunk, or
    /// `images` has changed. The stream then resumes by time, provided that it has an event there.
    pub(super) fn handle_stream_failure(
        &mut self,
        failure: MongodbCommandError,
    ) -> Result<(), ConnectorError> {
        match failure {
            MongodbCommandError::Server(error)
                if error.code == CHANGE_STREAM_FATAL_ERROR && !self.position.has_foreign_token =>
            {
                self.position.last_change =
                    self.position.timestamp().map(|at| (at.time, at.increment));
                self.position.has_foreign_token = true;
                Ok(())
            }
            failure => Err(self.classify(failure)),
        }
    }

    /// Tries the primary after a gap on another member, and then a snapshot if that is wanted.
    pub(super) async fn recover_from_gap(
        &mut self,
        mut result: Result<(), ConnectorError>,
    ) -> Result<(), ConnectorError> {
        let preferred = self.client.clone();
        if result.as_ref().is_err_and(ConnectorError::is_gap) && !preferred.uses_only_primary() {
            // The oplog of a member that was added or resynced begins later than the others'.
            tracing::warn!("the member lacks unread changes; reading from the primary instead");
            self.client = preferred.on_primary();
            result = Box::pin(self.check_history()).await;
        }

        match result {
            Err(gap) if gap.is_gap() && self.config.snapshot == MongodbSnapshot::WhenNeeded => {
                tracing::warn!(
                    error = gap.report(),
                    "changes are missing; taking a new snapshot"
                );
                self.client = preferred;
                Box::pin(self.start_over(true)).await
            }
            result => result,
        }
    }
}
