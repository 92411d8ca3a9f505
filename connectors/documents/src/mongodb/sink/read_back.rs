//! Reads back the documents that the sink wrote to a collection.

use async_trait::async_trait;
use bson::{RawDocument, rawdoc, spec::BinarySubtype};
use bytes::Bytes;
use hermod_sdk::{ConnectorError, ErrorKind, ReadBack, ReadBackMessage, Text};
use serde_json::Value;

use super::{
    change::MongodbDocumentMapper,
    config::{MongodbDocumentLayout, MongodbSinkConfig},
};
use crate::mongodb::{
    client::{MongodbClient, MongodbMembers},
    config::MongodbConnectOptions,
    to_json::{BsonJsonMode, document_to_json},
};

/// Reads a collection whose document IDs are message IDs.
pub(crate) struct MongodbReadBack {
    connect_options: MongodbConnectOptions,
    collection: Text,
    is_text: bool,
}

impl MongodbReadBack {
    /// Determines the collection to read.
    ///
    /// # Errors
    /// Fails if the configuration does not allow messages to be found again; the error says what to
    /// change.
    pub(crate) fn from_config(config: &MongodbSinkConfig) -> Result<Self, ConnectorError> {
        let internal = |message| ConnectorError::new(ErrorKind::Internal, message);
        let mapper = MongodbDocumentMapper::from_config(config).map_err(internal)?;
        let collection = mapper.collection.fixed().cloned();
        let collection = collection.filter(|_| mapper.uses_message_ids());
        let collection = collection.ok_or_else(|| {
            let message = "messages cannot be read back because they are not stored in a single collection under their IDs";
            ConnectorError::new(ErrorKind::Invalid, message)
                .with_remedy("use a fixed `collection` and `operation: upsert`, and remove `id`")
        })?;
        Ok(Self {
            connect_options: config.server.connect_options()?,
            collection,
            is_text: config.document == MongodbDocumentLayout::Text,
        })
    }

    fn stored_message(
        &self,
        document: &RawDocument,
    ) -> Result<ReadBackMessage, bson::error::Error> {
        let id = document.get_str("_id")?.to_owned();
        if !self.is_text {
            let mut fields = document_to_json(document, BsonJsonMode::Plain)?;
            fields.shift_remove("_id");
            return Ok(ReadBackMessage::new(id, Value::Object(fields).to_string()));
        }
        let payload = match document.get_binary("data") {
            Ok(binary) if binary.subtype == BinarySubtype::Generic => {
                Bytes::copy_from_slice(binary.bytes)
            }
            _ => Bytes::copy_from_slice(document.get_str("data")?.as_bytes()),
        };
        Ok(ReadBackMessage::new(id, payload))
    }
}

#[async_trait]
impl ReadBack for MongodbReadBack {
    async fn read(
        &mut self,
        prefix: &str,
        after: &str,
        limit: usize,
    ) -> Result<Vec<ReadBackMessage>, ConnectorError> {
        let client = MongodbClient::open(&self.connect_options, MongodbMembers::Primary).await?;
        // No string with this prefix sorts after the prefix followed by the highest code point.
        let range = rawdoc! {"$gt": after.max(prefix), "$lt": format!("{prefix}\u{10ffff}")};
        let command = rawdoc! {
            "find": &*self.collection,
            "filter": {"_id": range},
            "sort": {"_id": 1},
            "limit": i64::try_from(limit).unwrap_or(i64::MAX),
        };
        let action = format!("reading back `{}`", self.collection);
        let documents = client.fetch_all(command, &action).await?;
        // Skip documents that other clients wrote.
        Ok(documents
            .iter()
            .filter_map(|document| self.stored_message(document).ok())
            .collect())
    }
}
