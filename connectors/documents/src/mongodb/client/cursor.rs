//! Server-side cursors, which return documents in batches.

use bson::{RawDocument, RawDocumentBuf, rawdoc};
use hermod_sdk::{ConnectorError, ErrorKind};

use super::MongodbConnection;
use crate::mongodb::error::{MongodbCommandError, get_number};

/// One batch from a cursor.
#[derive(Debug)]
pub(crate) struct MongodbCursorBatch {
    /// The cursor ID for fetching the next batch; zero after the last one.
    pub(crate) cursor: i64,
    pub(crate) documents: Vec<RawDocumentBuf>,
    /// The change stream's resume token after this batch.
    pub(crate) resume_token: Option<RawDocumentBuf>,
}

impl MongodbCursorBatch {
    /// Parses the response to a query or a `getMore`.
    pub(crate) fn parse(response: &RawDocument) -> Result<Self, ConnectorError> {
        let parse = || {
            let cursor = response.get_document("cursor").ok()?;
            let documents = cursor
                .get_array("firstBatch")
                .or_else(|_| cursor.get_array("nextBatch"));
            let documents = documents.ok()?.into_iter().map(|document| {
                let document = document.ok()?.as_document()?;
                Some(document.to_owned())
            });
            let token = cursor.get_document("postBatchResumeToken");
            Some(Self {
                cursor: get_number(cursor, "id")?,
                documents: documents.collect::<Option<_>>()?,
                resume_token: token.ok().map(ToOwned::to_owned),
            })
        };
        parse().ok_or_else(|| {
            ConnectorError::new(
                ErrorKind::Unavailable,
                "cannot parse the server's cursor response",
            )
        })
    }
}

impl MongodbConnection {
    /// Runs a query and returns its first batch.
    pub(crate) async fn first_batch(
        &mut self,
        command: RawDocumentBuf,
    ) -> Result<MongodbCursorBatch, MongodbCommandError> {
        Ok(MongodbCursorBatch::parse(
            &self.run_command(command, None).await?,
        )?)
    }

    /// Fetches the next batch. `wait_ms` is how long the server may wait for new data.
    pub(crate) async fn next_batch(
        &mut self,
        cursor: i64,
        collection: &str,
        wait_ms: Option<i64>,
    ) -> Result<MongodbCursorBatch, MongodbCommandError> {
        let mut command = rawdoc! {"getMore": cursor, "collection": collection};
        if let Some(wait) = wait_ms {
            command.append(bson::raw::cstr!("maxTimeMS"), wait);
        }
        Ok(MongodbCursorBatch::parse(
            &self.run_command(command, None).await?,
        )?)
    }

    /// Runs a query on a collection and returns all its documents.
    pub(crate) async fn fetch_all(
        &mut self,
        collection: &str,
        command: RawDocumentBuf,
        action: &str,
    ) -> Result<Vec<RawDocumentBuf>, ConnectorError> {
        let to_error = |failure: MongodbCommandError| failure.into_connector_error(action);
        let mut batch = self.first_batch(command).await.map_err(to_error)?;
        let mut documents = std::mem::take(&mut batch.documents);
        while batch.cursor != 0 {
            let next = self.next_batch(batch.cursor, collection, None).await;
            batch = next.map_err(to_error)?;
            documents.append(&mut batch.documents);
        }
        Ok(documents)
    }
}
