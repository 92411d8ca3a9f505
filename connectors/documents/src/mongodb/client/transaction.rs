//! Multi-document transactions, which a standalone server does not have.

use bson::RawDocumentBuf;
use futures_util::future::BoxFuture;
use hermod_sdk::internal::Opaque;
use mongodb::{
    ClientSession,
    options::{ReadPreference, SelectionCriteria, WriteConcern},
};

use super::MongodbClient;
use crate::mongodb::error::MongodbCommandError;

/// An open transaction. Dropping it or a failed write aborts it.
pub(crate) struct MongodbTransaction<'a> {
    client: &'a MongodbClient,
    session: Opaque<ClientSession>,
}

impl MongodbClient {
    pub(crate) fn has_transactions(&self) -> bool {
        self.server_info.is_router || self.server_info.replica_set.is_some()
    }

    /// Starts a transaction whose commit survives a crash and a failover.
    pub(crate) fn begin(
        &self,
    ) -> BoxFuture<'_, Result<MongodbTransaction<'_>, MongodbCommandError>> {
        Box::pin(async move {
            let mut durable = WriteConcern::majority();
            durable.journal = Some(true);

            let mut session = self
                .within_deadline(self.driver.client.start_session().into_future())
                .await?;
            let start = session
                .start_transaction()
                .write_concern(durable)
                .selection_criteria(SelectionCriteria::ReadPreference(ReadPreference::Primary));
            self.within_deadline(start.into_future()).await?;
            Ok(MongodbTransaction {
                client: self,
                session: Opaque::new(session),
            })
        })
    }
}

impl MongodbTransaction<'_> {
    pub(crate) fn run_command(
        &mut self,
        command: RawDocumentBuf,
    ) -> BoxFuture<'_, Result<RawDocumentBuf, MongodbCommandError>> {
        Box::pin(async move {
            let client = self.client;
            let database = client.driver.client.database(&client.database);
            let command = database
                .run_raw_command(command)
                .session(&mut *self.session);
            let response = client.within_deadline(command.into_future()).await?;
            RawDocumentBuf::try_from(response).map_err(|error| client.classify(error.into()))
        })
    }

    pub(crate) async fn commit(mut self) -> Result<(), MongodbCommandError> {
        let commit = self.session.commit_transaction().into_future();
        self.client.within_deadline(commit).await
    }
}
