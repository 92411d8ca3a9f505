//! Buffers messages and uploads them as objects.

use std::sync::Arc;

use async_trait::async_trait;
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use hermod_connectors_kit::connection::offload::{BlockingState, blocking};
use hermod_sdk::{
    Batch, ConnectorError, ErrorKind, Sink, SinkContext, SinkWriteResult, TableNotice,
};

use super::{
    config::ObjectSinkSettings,
    encode::encode_object,
    pending::FinishedObject,
    target::ObjectTarget,
    window::{FlushWindowStep, ObjectFlushWindow},
};
use crate::objects::client::ObjectUpload;

/// Maximum number of concurrent object uploads.
const MAX_CONCURRENT_UPLOADS: usize = 4;

/// Buffers messages and writes them as objects on the next flush.
pub(crate) struct BufferedObjectWriter {
    target: ObjectTarget,
    settings: Arc<ObjectSinkSettings>,
    epoch: u64,
    window: BlockingState<ObjectFlushWindow, Result<FlushWindowStep, ConnectorError>>,
    /// Whether any data was found to be stored already since the last flush.
    found_existing: bool,
    notices: Vec<TableNotice>,
}

impl BufferedObjectWriter {
    pub(crate) fn new(
        target: ObjectTarget,
        settings: ObjectSinkSettings,
        cx: &SinkContext,
    ) -> Self {
        let settings = Arc::new(settings);
        Self {
            target,
            epoch: cx.epoch,
            window: BlockingState::new(ObjectFlushWindow::new(settings.clone(), cx)),
            settings,
            found_existing: false,
            notices: Vec::new(),
        }
    }

    async fn buffer_batch(&mut self, batch: Batch) -> Result<SinkWriteResult, ConnectorError> {
        let mut step = self
            .window
            .run(move |window| window.push_batch(batch))
            .await??;
        loop {
            step = match step {
                FlushWindowStep::Buffered(written, notices) => {
                    self.notices = notices;
                    return Ok(written);
                }
                FlushWindowStep::NeedsLookup(name) => {
                    let marker = self.target.marker(&name).await?;
                    self.window
                        .run(move |window| window.resume_with_lookup(marker))
                        .await??
                }
                FlushWindowStep::Full => {
                    self.upload_all(false).await?;
                    self.window.run(ObjectFlushWindow::resume).await??
                }
                FlushWindowStep::Partial(_)
                | FlushWindowStep::Finished(_)
                | FlushWindowStep::Done => return Err(unexpected_step()),
            }
        }
    }

    /// Uploads all buffered objects. If allowed, those that are a prefix of an existing object stay
    /// open instead.
    async fn upload_all(&mut self, keep_partial: bool) -> Result<(), ConnectorError> {
        let mut stored = Vec::new();
        if keep_partial {
            let partial_objects = self
                .window
                .run(|window| Ok(window.partial_objects()))
                .await??;
            let FlushWindowStep::Partial(partial_objects) = partial_objects else {
                return Err(unexpected_step());
            };
            for partial in partial_objects {
                if self.target.starts_with(&self.settings, &partial).await? {
                    stored.push(partial.name);
                }
            }
        }
        self.found_existing |= !stored.is_empty();
        let finished = self
            .window
            .run(move |window| Ok(window.finish(&stored)))
            .await??;
        let FlushWindowStep::Finished(objects) = finished else {
            return Err(unexpected_step());
        };
        let (target, settings, epoch) = (&self.target, &self.settings, self.epoch);
        let found_existing = stream::iter(objects)
            .map(|object| upload(target, settings, epoch, object))
            .buffer_unordered(MAX_CONCURRENT_UPLOADS)
            .try_fold(false, |any, existed| async move { Ok(any | existed) })
            .await?;
        self.found_existing |= found_existing;
        Ok(())
    }

    async fn reset(&mut self) -> Result<(), ConnectorError> {
        let result = self.window.run(|window| {
            window.reset();
            Ok(FlushWindowStep::Done)
        });
        self.found_existing = false;
        result.await?.map(drop)
    }
}

/// Uploads an object and returns whether it already existed.
async fn upload(
    target: &ObjectTarget,
    shared_settings: &Arc<ObjectSinkSettings>,
    epoch: u64,
    finished: FinishedObject,
) -> Result<bool, ConnectorError> {
    if finished.is_stored {
        return Ok(true);
    }
    let (name, marker) = (finished.name.clone(), finished.marker.clone());
    let settings = shared_settings.clone();
    let content = blocking(move || encode_object(finished, &settings)).await??;
    let key = format!("{name}{}", shared_settings.suffix);
    let object = ObjectUpload {
        name: &key,
        content: &content,
        marker: &marker,
        content_type: &shared_settings.content_type,
    };
    if target
        .create(&object, shared_settings.conditional_writes)
        .await?
    {
        return Ok(false);
    }
    // The existing object holds different messages, or might: a log restored to an earlier state
    // reuses sequence numbers. Leave it untouched.
    let fallback_name = format!("{name}.{epoch:x}{}", shared_settings.suffix);
    tracing::info!(
        object = key,
        instead = fallback_name,
        "a different object already has this key; some messages may be duplicated"
    );
    let object = ObjectUpload {
        name: &fallback_name,
        ..object
    };
    target.replace(&object).await.map(|()| false)
}

fn unexpected_step() -> ConnectorError {
    ConnectorError::new(
        ErrorKind::Internal,
        "the object buffer returned an unexpected state",
    )
}

#[async_trait]
impl Sink for BufferedObjectWriter {
    async fn write(&mut self, batch: &Batch) -> Result<SinkWriteResult, ConnectorError> {
        match self.buffer_batch(batch.clone()).await {
            Ok(written) => Ok(written),
            Err(error) => {
                // Discard this batch and everything buffered before it. The engine redelivers all
                // of it.
                self.reset().await?;
                Err(error)
            }
        }
    }

    fn take_notices(&mut self) -> Vec<TableNotice> {
        std::mem::take(&mut self.notices)
    }

    async fn flush(&mut self) -> Result<(), ConnectorError> {
        if let Err(error) = self.upload_all(true).await {
            self.reset().await?;
            return Err(error);
        }
        if std::mem::take(&mut self.found_existing) {
            // More redelivered messages may follow.
            return Ok(());
        }
        let result = self.window.run(|window| {
            window.end_redelivery();
            Ok(FlushWindowStep::Done)
        });
        result.await?.map(drop)
    }

    async fn close(&mut self) -> Result<(), ConnectorError> {
        self.flush().await
    }
}
