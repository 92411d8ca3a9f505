//! Writes documents that exchange the values of a unique index.
//!
//! MongoDB checks a unique index at every write, so no order of replacements can swap two values.
//! The documents are deleted and inserted again instead, in one transaction. A standalone server has
//! no transactions, so there the old documents are put back if a new one is rejected.

use std::collections::HashMap;

use bson::{RawArrayBuf, RawDocumentBuf, raw::cstr, rawdoc};
use hermod_sdk::{ConnectorError, ErrorKind};

use super::{
    change::{DocumentAction, MongodbChange},
    unchanged::find_by_ids,
};
use crate::mongodb::{
    client::{MongodbClient, transaction::MongodbTransaction},
    error::first_write_error,
    key::canonical_id,
};

/// Number of documents that all attempts for one batch may write (I9). Each attempt but the last
/// rules out one document that violates the index in any order.
const WRITES_MAX: usize = 50_000;

const ACTION: &str = "exchanging unique values";

/// Writes as many as possible of the changes that a unique index has rejected one by one. Takes and
/// returns indexes into `changes`.
pub(super) async fn write_together(
    client: &MongodbClient,
    collection: &str,
    changes: &[MongodbChange<'_>],
    mut rejected: Vec<usize>,
) -> Result<Vec<usize>, ConnectorError> {
    if rejected.len() < 2 {
        return Ok(Vec::new());
    }

    let ids = rejected
        .iter()
        .map(|index| changes[*index].id.clone())
        .collect();
    let projection = if client.has_transactions() {
        rawdoc! {"_id": 1}
    } else {
        RawDocumentBuf::new()
    };
    let stored = find_by_ids(client, collection, ids, projection).await?;

    // Only a stored document holds a value that it can give up.
    let mut writes = 0;
    while !stored.is_empty() && rejected.len() >= 2 && writes < WRITES_MAX {
        writes += rejected.len();
        let group: Vec<_> = rejected.iter().map(|index| &changes[*index]).collect();
        match replace_all(client, collection, &group, &stored).await {
            Ok(None) => return Ok(rejected),
            Ok(Some(culprit)) => {
                rejected.remove(culprit);
            }
            // The collection may be capped, or the transaction too large.
            Err(error) if error.kind() == ErrorKind::Rejected => break,
            Err(error) => return Err(error),
        }
    }
    Ok(Vec::new())
}

/// Replaces all documents or none. Returns the index of the first that is rejected.
async fn replace_all(
    client: &MongodbClient,
    collection: &str,
    group: &[&MongodbChange<'_>],
    stored: &HashMap<Vec<u8>, RawDocumentBuf>,
) -> Result<Option<usize>, ConnectorError> {
    let mut writer = GroupWriter {
        client,
        collection,
        transaction: None,
    };
    if client.has_transactions() {
        let transaction = client
            .begin()
            .await
            .map_err(|failure| failure.into_connector_error(ACTION))?;
        writer.transaction = Some(transaction);
    }

    let documents: Vec<_> = group
        .iter()
        .filter_map(|change| match &change.action {
            DocumentAction::Put(document) => Some(document),
            DocumentAction::Delete => None,
        })
        .collect();
    writer.delete(group).await?;
    let culprit = writer.insert(&documents).await?;

    match writer.transaction.take() {
        Some(transaction) if culprit.is_none() => {
            transaction
                .commit()
                .await
                .map_err(|failure| failure.into_connector_error(ACTION))?;
        }
        None if culprit.is_some() => {
            let previous: Vec<_> = group
                .iter()
                .filter_map(|change| stored.get(&canonical_id(change.id.as_raw_bson_ref())))
                .collect();
            writer.delete(group).await?;
            if writer.insert(&previous).await?.is_some() {
                let message = format!("{ACTION} failed: `{collection}` was changed meanwhile");
                return Err(ConnectorError::new(ErrorKind::Unavailable, message));
            }
        }
        _ => {}
    }
    Ok(culprit)
}

/// Deletes and inserts documents, in a transaction if there is one.
struct GroupWriter<'a> {
    client: &'a MongodbClient,
    collection: &'a str,
    transaction: Option<MongodbTransaction<'a>>,
}

impl GroupWriter<'_> {
    async fn delete(&mut self, group: &[&MongodbChange<'_>]) -> Result<(), ConnectorError> {
        let ids: RawArrayBuf = group.iter().map(|change| change.id.clone()).collect();
        let command = rawdoc! {
            "delete": self.collection,
            "deletes": [{"q": {"_id": {"$in": ids}}, "limit": 0}],
        };
        let response = self.send(command).await?;
        match first_write_error(&response, ACTION)? {
            Some((_, error)) => Err(error.to_connector_error(ACTION)),
            None => Ok(()),
        }
    }

    /// Inserts documents up to the first that is rejected, and returns its index.
    async fn insert(
        &mut self,
        documents: &[&RawDocumentBuf],
    ) -> Result<Option<usize>, ConnectorError> {
        let limits = &self.client.server_info;
        let mut end = 0;
        while end < documents.len() {
            let start = end;
            let mut array = RawArrayBuf::new();
            for document in documents[start..].iter().take(limits.writes_max) {
                let bytes = array.as_bytes().len() + document.as_bytes().len();
                if end > start && bytes > limits.document_bytes_max {
                    break;
                }
                array.push((*document).clone());
                end += 1;
            }

            let command = rawdoc! {"insert": self.collection, "documents": array};
            let response = self.send(command).await?;
            match first_write_error(&response, ACTION)? {
                Some((_, error)) if error.is_transient() => {
                    return Err(error.to_connector_error(ACTION));
                }
                Some((written, _)) => return Ok(Some((start + written).min(end - 1))),
                None => {}
            }
        }
        Ok(None)
    }

    async fn send(
        &mut self,
        mut command: RawDocumentBuf,
    ) -> Result<RawDocumentBuf, ConnectorError> {
        command.append(cstr!("maxTimeMS"), self.client.timeout_ms());
        let response = if let Some(transaction) = &mut self.transaction {
            transaction.run_command(command).await
        } else {
            command.append(cstr!("writeConcern"), self.client.write_concern());
            self.client.run_command(command).await
        };
        response.map_err(|failure| failure.into_connector_error(ACTION))
    }
}
