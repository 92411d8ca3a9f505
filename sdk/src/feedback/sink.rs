//! Refuses writes that a source of the same workflow would read.

use std::sync::Arc;

use async_trait::async_trait;

use super::{OutputLocator, OwnOutput, on_same_server};
use crate::{
    Batch, BlockStream, BlockWriteResult, CommittedOffset, ConnectorError, ErrorKind, Message,
    Sink, SinkWriteResult, TableNotice, TargetRowId, Text,
};

/// A sink's output, and the sources that might read it.
#[derive(Clone)]
pub(crate) struct GuardedOutput {
    pub(super) workflow: Text,
    pub(super) output: Arc<OutputLocator>,
    pub(super) readers: Vec<OwnOutput>,
}

impl GuardedOutput {
    /// Makes a sink that has just been opened check its writes.
    pub(crate) async fn guard(&self, sink: Box<dyn Sink>) -> Box<dyn Sink> {
        self.output.resolve_or_warn(&self.workflow).await;
        for reader in &self.readers {
            // A backlog may be written before the source has opened. The source reports its failures.
            drop(reader.input().resolve(super::PEER_TIMEOUT).await);
        }
        Box::new(GuardedSink {
            sink,
            output: self.clone(),
        })
    }

    fn check(&self, batch: &Batch) -> Result<(), ConnectorError> {
        for reader in &self.readers {
            let Some((input, output)) = on_same_server(reader.input(), &self.output) else {
                continue;
            };
            let looping = batch
                .records
                .iter()
                .filter_map(|record| output.destination(&record.message))
                .find(|dataset| input.selects(dataset) && !reader.contains(dataset));
            let Some(dataset) = looping else { continue };

            let kind = if output.is_routed_by_content() {
                ErrorKind::Invalid
            } else {
                ErrorKind::ACTION_REQUIRED
            };
            let message = format!(
                "not writing to `{dataset}`, because the workflow would read its own output there"
            );
            let remedy = format!(
                "write elsewhere, or leave it out with the source's `{}`",
                input.option()
            );
            return Err(ConnectorError::new(kind, message).with_remedy(remedy));
        }
        Ok(())
    }
}

struct GuardedSink {
    sink: Box<dyn Sink>,
    output: GuardedOutput,
}

#[async_trait]
impl Sink for GuardedSink {
    async fn write(&mut self, batch: &Batch) -> Result<SinkWriteResult, ConnectorError> {
        self.output.check(batch)?;
        self.sink.write(batch).await
    }

    async fn write_blocks(
        &mut self,
        batch: &Batch,
        more: &mut dyn BlockStream,
    ) -> Result<BlockWriteResult, ConnectorError> {
        // The further blocks are of the same table.
        self.output.check(batch)?;
        self.sink.write_blocks(batch, more).await
    }

    async fn identify_rows(
        &mut self,
        messages: &[&Message],
    ) -> Result<Vec<Option<TargetRowId>>, ConnectorError> {
        self.sink.identify_rows(messages).await
    }

    async fn flush(&mut self) -> Result<(), ConnectorError> {
        self.sink.flush().await
    }

    async fn close(&mut self) -> Result<(), ConnectorError> {
        self.sink.close().await
    }

    fn take_duplicates(&mut self) -> Vec<Text> {
        self.sink.take_duplicates()
    }

    fn take_notices(&mut self) -> Vec<TableNotice> {
        self.sink.take_notices()
    }

    fn committed(&self) -> &[CommittedOffset] {
        self.sink.committed()
    }

    async fn rewind(&mut self, last: Option<u64>) -> Result<(), ConnectorError> {
        self.sink.rewind(last).await
    }
}
