//! Executes users' commands between two fetches.

use bson::{
    raw::{RawBson, RawBsonRef},
    rawdoc,
    spec::{BinarySubtype, ElementType},
};
use hermod_sdk::{ConnectorError, ErrorKind, SourceCommand, Text};
use serde_json::{Map, Value};

use super::MongodbReader;
use crate::mongodb::{
    key::{canonical_id, id_candidates},
    source::position::can_list,
};

fn invalid(message: String) -> ConnectorError {
    ConnectorError::new(ErrorKind::Invalid, message)
}

fn id_type(id: RawBsonRef<'_>) -> (ElementType, Option<BinarySubtype>) {
    (
        id.element_type(),
        id.as_binary().map(|binary| binary.subtype),
    )
}

impl MongodbReader {
    pub(in super::super) async fn execute(
        &mut self,
        command: SourceCommand,
    ) -> Result<(), ConnectorError> {
        if self.position.snapshot.is_some() {
            let message = "a snapshot is in progress. Try again when it has finished";
            return Err(invalid(message.to_owned()));
        }
        // The stream may not have been opened yet.
        if self.cluster_time.is_none() && self.follows_changes() {
            self.check_history().await?;
        }
        match command {
            SourceCommand::Snapshot { tables, .. } => {
                let names = tables.iter().map(|table| self.collection_named(table));
                let names = names.collect::<Result<Vec<_>, _>>()?;
                if !can_list(&names) {
                    return Err(invalid(
                        "too many collections are named. Name fewer, or none to snapshot all"
                            .to_owned(),
                    ));
                }
                self.begin_snapshot(names, true);
                self.emit_position();
                // If this fails, the next fetch tries again.
                self.plan_snapshot().await.ok();
                Ok(())
            }
            SourceCommand::Repair { table, keys, .. } => {
                let collection = self.collection_named(&table)?;
                self.read_again(&collection, &keys).await
            }
            other => Err(invalid(format!(
                "this source does not support the `{}` command",
                other.name()
            ))),
        }
    }

    /// Resolves `database.collection` or `collection`.
    fn collection_named(&self, table: &Text) -> Result<String, ConnectorError> {
        let unqualified = table.strip_prefix(&format!("{}.", self.client.database));
        let status = self.status.lock();
        let mut names = unqualified.into_iter().chain([&**table]);
        let name = names.find(|name| status.is_listed(name)).map(str::to_owned);
        name.ok_or_else(|| invalid(format!("the source does not capture `{table}`")))
    }

    /// Emits documents as they are now, and deletes for those that do not exist. Any change that
    /// they already include is delivered after them.
    async fn read_again(
        &mut self,
        collection: &str,
        keys: &[Map<String, Value>],
    ) -> Result<(), ConnectorError> {
        let subtypes = self.client.binary_id_subtypes(collection).await?;
        let candidates =
            |key: &Map<String, Value>| key.get("_id").map(|id| id_candidates(id, &subtypes));
        let keys: Option<Vec<Vec<RawBson>>> = keys.iter().map(candidates).collect();
        let keys = keys.ok_or_else(|| invalid("every key must have an `_id`".to_owned()))?;
        let (query, ids) = (self.query(collection), keys.concat());
        let mut found = query.find_by_ids(self.filter.query(), &ids).await?;
        // The text of an ID does not tell its type, which sinks need in order to delete it.
        let sample = rawdoc! {"find": collection, "projection": {"_id": 1}, "limit": 1};
        let sample = self.client.fetch_all(sample, "reading a sample").await?;
        let usual_id = sample.first().and_then(|sample| sample.get("_id").ok()?);
        let usual_type = usual_id.map(id_type);
        for candidates in keys {
            let ids = candidates.iter().map(RawBson::as_raw_bson_ref);
            let documents = ids.clone().filter_map(|id| found.remove(&canonical_id(id)));
            let mut messages: Vec<_> = documents
                .map(|document| self.converter.convert_document(collection, &document))
                .collect();
            let usual = ids.clone().find(|id| Some(id_type(*id)) == usual_type);
            if let (Some(id), true) = (usual.or(ids.clone().next()), messages.is_empty()) {
                messages.push(self.converter.convert_absence(collection, id)?);
            }
            for message in messages {
                self.emit(message);
            }
        }
        Ok(())
    }
}
