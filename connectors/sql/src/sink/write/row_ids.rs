//! Tells the engine which rows messages would replace.

use hermod_sdk::{ConnectorError, Message, TargetRowId};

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

        let empty = self.cx.empty_batch();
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

    pub(super) async fn lacks_row(mut self, message: &Message) -> Result<bool, ConnectorError> {
        let (table, source) = if let Some(configured) = self.store.configured_table() {
            (
                configured.table.clone(),
                RowKeySource::of_configured(&configured),
            )
        } else {
            let empty = self.cx.empty_batch();
            match self.tables(&empty).try_find(message).await? {
                None => return Ok(false),
                Some((_, None)) => return Ok(true),
                Some((name, Some(known))) => {
                    let source = RowKeySource::of_table(name, Some(&known.table), self.settings);
                    (known.table.clone(), source)
                }
            }
        };

        let Some(key) = source
            .plain_key(&table, message)
            .filter(|_| table.versions.is_none())
        else {
            return Ok(false);
        };
        Ok(!self.store.may_have_row(&table, &key).await?)
    }
}
