//! Keeps the claims of `hermod copy` with the origins. See `docs/formats/copy.md`.

use async_trait::async_trait;
use bson::{RawArrayBuf, raw::RawBson, rawdoc};
use hermod_sdk::{
    ConnectorError, ErrorKind, Message, Text,
    internal::{ClaimStore, TableSample},
    scan::{KeyRange, ScannedRow, TableScan as _},
};

use super::{
    change::MongodbDocumentMapper,
    origins::{is_origin_of, read_origins, read_record, update_record},
};
use crate::{
    mongodb::{
        client::MongodbClient,
        scan::{CollectionTable, CollectionView},
        to_json::BsonJsonMode,
    },
    truncates::TargetTruncates,
};

pub(super) struct MongodbClaimStore {
    pub(super) client: MongodbClient,
    pub(super) mapper: MongodbDocumentMapper,
    pub(super) json_mode: BsonJsonMode,
    pub(super) workflow: String,
}

impl MongodbClaimStore {
    fn collection(&self, source: &Message) -> Result<Text, ConnectorError> {
        self.mapper.table_collection(source).ok_or_else(|| {
            let message = format!(
                "`{}` has no valid collection name",
                source.qualified_table()
            );
            ConnectorError::new(ErrorKind::Invalid, message)
        })
    }

    fn owner(&self, source: &Message) -> String {
        format!("{}/{}", self.workflow, source.qualified_table())
    }
}

#[async_trait]
impl ClaimStore for MongodbClaimStore {
    async fn sample(
        &mut self,
        source: &Message,
        rows: usize,
    ) -> Result<TableSample, ConnectorError> {
        let collection = self.collection(source)?;
        let mut sample = TableSample {
            name: format!("{}.{collection}", self.client.database),
            is_ordered: true,
            ..TableSample::default()
        };

        let mut ids: Vec<RawBson> = Vec::new();
        for direction in [1_i32, -1] {
            let command = rawdoc! {
                "find": &*collection,
                "projection": {"_id": 1},
                "sort": {"_id": direction},
                "limit": rows as i64 / 2,
            };
            let found = self.client.fetch_all(command, "sampling documents").await?;
            ids.extend(
                found
                    .iter()
                    .filter_map(|found| found.get("_id").ok()?.map(RawBson::from)),
            );
        }
        // Without documents there are no columns, as if the collection did not exist.
        if ids.is_empty() {
            return Ok(sample);
        }

        let ids: RawArrayBuf = ids.into_iter().collect();
        let view = CollectionView {
            collection: collection.to_string(),
            filter: rawdoc! {"_id": {"$in": ids}},
            json_mode: self.json_mode,
            key: Vec::new(),
        };
        let mut table = CollectionTable::open(&self.client, view).await?;
        let columns = table.description().columns.clone();
        let indexes: Vec<_> = (0..columns.len()).collect();
        let range = KeyRange {
            after: None,
            until: None,
            limit: rows,
        };
        table
            .read_range(range, &indexes, &mut |row: &ScannedRow| {
                sample.rows.push(row.clone());
            })
            .await?;
        sample.columns = Some(columns);
        Ok(sample)
    }

    async fn truncate(&mut self, sources: &[Message]) -> Result<(), ConnectorError> {
        let truncates = TargetTruncates::new(self.workflow.as_str().into());
        for source in sources {
            let name = self.collection(source)?;
            if let Some(obstacle) = truncates.truncate(&self.client, &name, source).await? {
                let message = format!("`{name}` was not truncated, because {obstacle}");
                return Err(ConnectorError::new(ErrorKind::Rejected, message));
            }
        }
        Ok(())
    }

    async fn has_origin(&mut self, source: &Message) -> Result<bool, ConnectorError> {
        let origins = read_origins(&self.client, &self.collection(source)?).await?;
        Ok(origins
            .iter()
            .flatten()
            .any(|origin| is_origin_of(origin, &self.workflow, source)))
    }

    async fn load(&mut self, source: &Message) -> Result<String, ConnectorError> {
        let record = read_record(&self.client, &self.collection(source)?)
            .await?
            .unwrap_or_default();
        Ok(
            match (record.get_str("claimed_by"), record.get_str("claim")) {
                (Ok(owner), Ok(claim)) if owner == self.owner(source) => claim.to_owned(),
                _ => String::new(),
            },
        )
    }

    /// A user who may not write the origins can copy, but not resume.
    async fn save(&mut self, source: &Message, claim: &str) -> Result<(), ConnectorError> {
        let update = rawdoc! {"$set": {"claimed_by": self.owner(source), "claim": claim}};
        update_record(&self.client, &self.collection(source)?, update)
            .await
            .map(drop)
    }
}
