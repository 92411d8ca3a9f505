//! Runs commands in a session, and classifies their errors.

use std::time::Duration;

use bson::{Bson, Document, doc};
use mongodb::{
    ClientSession, Database,
    error::{ErrorKind, TRANSIENT_TRANSACTION_ERROR, UNKNOWN_TRANSACTION_COMMIT_RESULT},
    options::{ReadConcern, ReadPreference, SelectionCriteria, WriteConcern},
};

use crate::{SqlOpenError, StoreError, StoreErrorKind, database::RETRY_AFTER};

/// Limits of one write command, well below the server's 16 MiB.
const COMMAND_STATEMENTS_MAX: usize = 1000;
const COMMAND_BYTES_MAX: usize = 8 << 20;

#[derive(Debug, thiserror::Error)]
pub(super) enum MongodbStoreError {
    #[error("{}", .0.kind)]
    Driver(#[from] mongodb::error::Error),
    #[error("did not respond in time")]
    Timeout,
    #[error("rejected a write: {0}")]
    WriteRejected(String),
    /// The contents are not what this version writes, or have gone back in time.
    #[error("{0}")]
    Incompatible(String),
}

impl MongodbStoreError {
    pub(super) fn code(&self) -> Option<i32> {
        match self {
            Self::Driver(error) => match &*error.kind {
                ErrorKind::Command(command) => Some(command.code),
                _ => None,
            },
            _ => None,
        }
    }

    /// Returns whether the transaction had no effect and can be run again at once.
    pub(super) fn is_transient(&self) -> bool {
        // `Interrupted`: another node ended the transaction.
        matches!(self, Self::Driver(error) if error.contains_label(TRANSIENT_TRANSACTION_ERROR))
            || self.code() == Some(11_601)
    }

    pub(super) fn is_commit_unknown(&self) -> bool {
        matches!(self, Self::Driver(error) if error.contains_label(UNKNOWN_TRANSACTION_COMMIT_RESULT))
    }
}

impl From<bson::error::Error> for MongodbStoreError {
    fn from(error: bson::error::Error) -> Self {
        Self::Incompatible(format!(
            "a document is not valid in this store format: {error}"
        ))
    }
}

impl From<MongodbStoreError> for StoreError {
    fn from(error: MongodbStoreError) -> Self {
        let message = match &error {
            MongodbStoreError::Incompatible(reason) => {
                return Self::new(StoreErrorKind::Stopped, reason);
            }
            MongodbStoreError::Driver(driver) => match &*driver.kind {
                ErrorKind::Command(command) => {
                    format!(
                        "the database rejected a request from the metadata store: {}",
                        command.message
                    )
                }
                ErrorKind::Authentication { .. } => {
                    "the database rejected the login. Check the user, the password and `authSource`"
                        .to_owned()
                }
                _ => format!("the database is unreachable: {error}"),
            },
            _ => format!("the database {error}"),
        };
        Self::unavailable(message, RETRY_AFTER)
    }
}

impl From<MongodbStoreError> for SqlOpenError {
    fn from(error: MongodbStoreError) -> Self {
        Self::Unusable(error.into())
    }
}

pub(super) async fn within<T>(
    limit: Duration,
    work: impl Future<Output = Result<T, MongodbStoreError>>,
) -> Result<T, MongodbStoreError> {
    tokio::time::timeout(limit, work)
        .await
        .unwrap_or(Err(MongodbStoreError::Timeout))
}

pub(super) struct MongodbSession {
    database: Database,
    session: ClientSession,
    in_transaction: bool,
}

impl MongodbSession {
    pub(super) async fn start(database: &Database) -> Result<Self, MongodbStoreError> {
        Ok(Self {
            session: Box::pin(database.client().start_session().into_future()).await?,
            database: database.clone(),
            in_transaction: false,
        })
    }

    pub(super) fn id(&self) -> Document {
        self.session.id().clone()
    }

    /// Begins a transaction. Reads see one snapshot, and (I1) the commit waits until a majority of
    /// the members has it on disk, whatever the connection string says.
    pub(super) async fn begin(&mut self) -> Result<(), MongodbStoreError> {
        let mut durable = WriteConcern::majority();
        durable.journal = Some(true);
        let begin = self
            .session
            .start_transaction()
            .read_concern(ReadConcern::snapshot())
            .write_concern(durable);
        begin
            .selection_criteria(SelectionCriteria::ReadPreference(ReadPreference::Primary))
            .await?;
        self.in_transaction = true;
        Ok(())
    }

    /// Commits. After an unknown result, it can be called again.
    pub(super) async fn commit(&mut self) -> Result<(), MongodbStoreError> {
        self.in_transaction = false;
        Ok(Box::pin(self.session.commit_transaction().into_future()).await?)
    }

    pub(super) async fn abort(&mut self) {
        if std::mem::take(&mut self.in_transaction) {
            // The server ends a transaction that it does not hear about, as does the next one.
            Box::pin(self.session.abort_transaction().into_future())
                .await
                .ok();
        }
    }

    pub(super) async fn run(&mut self, command: Document) -> Result<Document, MongodbStoreError> {
        let action = self
            .database
            .run_command(command)
            .session(&mut self.session);
        let reply = Box::pin(action.into_future()).await?;
        let failure = reply
            .get_array("writeErrors")
            .ok()
            .and_then(|errors| errors.first());
        match failure
            .or_else(|| reply.get("writeConcernError"))
            .and_then(Bson::as_document)
        {
            Some(failure) => Err(MongodbStoreError::WriteRejected(
                failure.get_str("errmsg").unwrap_or_default().to_owned(),
            )),
            None => Ok(reply),
        }
    }

    /// Runs `find` or `aggregate` and returns all documents. Outside a transaction, it reads what a
    /// majority has.
    pub(super) async fn query(
        &mut self,
        mut command: Document,
    ) -> Result<Vec<Document>, MongodbStoreError> {
        let collection = command.values().next().cloned();
        if !self.in_transaction {
            command.insert("readConcern", doc! {"level": "majority"});
        }
        let mut documents = Vec::new();
        loop {
            let mut reply = self.run(command).await?;
            let cursor = reply.get_document_mut("cursor")?;
            if let Some(Bson::Array(batch)) = cursor
                .remove("firstBatch")
                .or_else(|| cursor.remove("nextBatch"))
            {
                documents.extend(batch.into_iter().filter_map(|item| match item {
                    Bson::Document(document) => Some(document),
                    _ => None,
                }));
            }
            match cursor.get_i64("id")? {
                0 => return Ok(documents),
                id => command = doc! {"getMore": id, "collection": collection.clone()},
            }
        }
    }

    /// Runs `insert`, `update` or `delete` with any number of statements, each with its size.
    pub(super) async fn write(
        &mut self,
        (verb, field): (&str, &str),
        collection: &str,
        statements: Vec<(Document, usize)>,
    ) -> Result<(), MongodbStoreError> {
        let mut statements = statements.into_iter().peekable();
        while statements.peek().is_some() {
            let (mut chunk, mut bytes) = (Vec::new(), 0);
            while chunk.len() < COMMAND_STATEMENTS_MAX
                && bytes < COMMAND_BYTES_MAX
                && let Some((statement, size)) = statements.next()
            {
                bytes += size;
                chunk.push(statement);
            }
            self.run(doc! {verb: collection, field: chunk}).await?;
        }
        Ok(())
    }
}
