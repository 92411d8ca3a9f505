//! Tells the engine which rows messages would replace.

use hermod_sdk::{Batch, BatchToken, ConnectorError, Message, TargetRowId};

use super::batch_write::SqlBatchWrite;
use crate::sink::{backend::store::SqlSinkConnection, rows::identity::RowKeySource};

impl<S: SqlSinkConnection> SqlBatchWrite<'_, S> {
    pub(super) async fn identify_rows(
        mut self,
        messages: &[&Message],
    ) -> Result<Vec<Option<TargetRowId>>, ConnectorError> {
        if let Some(configured) = self.store.configured_table() {
            let source = RowKeySource::of_configured(&configured);
            return Ok(messages
                .iter()
                .map(|message| source.identify(message))
                .collect());
        }

        // Tables are only looked up, which involves no records and no offset.
        let empty = Batch {
            records: Vec::new(),
            token: BatchToken {
                stream: self.cx.stream.clone(),
                epoch: self.cx.epoch,
                first: 0,
                last: 0,
                position: None,
            },
        };
        let runs: Vec<_> = messages
            .chunk_by(|one, next| one.has_same_table(next))
            .collect();
        let mut rows = Vec::with_capacity(messages.len());
        for run in runs {
            let source = self
                .tables(&empty)
                .try_find(run[0])
                .await?
                .map(|(name, known)| {
                    RowKeySource::of_table(
                        name,
                        known.as_ref().map(|known| &*known.table),
                        self.settings,
                    )
                });
            rows.extend(run.iter().map(|message| source.as_ref()?.identify(message)));
        }
        Ok(rows)
    }
}
