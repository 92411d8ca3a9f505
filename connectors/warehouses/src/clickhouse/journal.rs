//! Inserts that are stored before they are sent, so that they take effect exactly once.

use hermod_sdk::ConnectorError;
use serde::{Deserialize, Serialize};
use uuid::Uuid;

use super::{
    client::ClickHouseClient,
    error::{RequestError, ServerFault},
    insert::Insert,
    syntax::literal,
    table::TargetTable,
};

/// The faults with which the same insert would fail again.
const LASTING_FAULTS: &[ServerFault] = &[
    ServerFault::Row,
    ServerFault::Statement,
    ServerFault::MissingTable,
];

#[derive(Serialize, Deserialize)]
pub(super) struct Journal {
    token: String,
    pub(super) inserts: Vec<Insert>,
    /// The result of [`count_rows`] before the first attempt.
    rows_before: Option<u64>,
}

impl Journal {
    pub(super) async fn new(
        client: &ClickHouseClient,
        inserts: Vec<Insert>,
    ) -> Result<Self, RequestError> {
        Ok(Self {
            token: new_token(),
            rows_before: count_rows(client, &inserts).await?,
            inserts,
        })
    }

    /// Makes the first attempt. Returns the server's refusal if nothing was written, and the journal
    /// must be withdrawn.
    pub(super) async fn apply(
        &self,
        client: &ClickHouseClient,
    ) -> Result<Option<RequestError>, ConnectorError> {
        self.send(client, LASTING_FAULTS).await
    }

    /// Repeats an attempt whose outcome is unknown. Returns false if the target has none of the
    /// rows and does not take them, so that their messages must be delivered again.
    pub(super) async fn redo(mut self, client: &ClickHouseClient) -> Result<bool, ConnectorError> {
        if let [insert] = &self.inserts[..]
            && TargetTable::describe(client, &insert.table)
                .await?
                .is_none()
        {
            return Ok(false);
        }

        // Only a bad row proves that the earlier attempt has failed too.
        let refusals = [ServerFault::Row];
        let was_untouched = self.is_untouched(client).await?;
        let mut refusal = self.send(client, &refusals).await?;

        // I3: the server records a token just before it commits the part. After a crash in between,
        // it takes the rows for duplicates although it does not have them.
        if refusal.is_none() && was_untouched && self.is_untouched(client).await? {
            self.token.push_str("-again");
            refusal = self.send(client, &refusals).await?;
        }
        Ok(refusal.is_none())
    }

    async fn is_untouched(&self, client: &ClickHouseClient) -> Result<bool, RequestError> {
        Ok(self.rows_before.is_some()
            && count_rows(client, &self.inserts).await? == self.rows_before)
    }

    /// Sends the inserts. Returns the error of the first one if it is among `refusals`.
    async fn send(
        &self,
        client: &ClickHouseClient,
        refusals: &[ServerFault],
    ) -> Result<Option<RequestError>, ConnectorError> {
        for (index, insert) in self.inserts.iter().enumerate() {
            let token = if insert.is_versioned {
                new_token()
            } else {
                format!("{}-{index}", self.token)
            };
            let Err(error) = insert.send(client, &token).await else {
                continue;
            };

            return match error.fault() {
                Some(fault) if index == 0 && refusals.contains(&fault) => Ok(Some(error)),
                Some(fault) if LASTING_FAULTS.contains(&fault) => {
                    let remedy =
                        "these rows are committed; restore the table so that it takes them";
                    Err(ConnectorError::from(error).with_remedy(remedy))
                }
                _ => Err(error.into()),
            };
        }
        Ok(None)
    }
}

/// Returns the number of rows in the table of a single insert, unless it can shrink by itself.
async fn count_rows(
    client: &ClickHouseClient,
    inserts: &[Insert],
) -> Result<Option<u64>, RequestError> {
    let [insert] = inserts else {
        return Ok(None);
    };

    let sql = format!(
        "SELECT total_rows FROM system.tables WHERE database = {} AND name = {} \
         AND engine = 'MergeTree' AND position(engine_full, ' TTL ') = 0",
        literal(&insert.table.database),
        literal(&insert.table.table)
    );
    Ok(client
        .rows(&sql)
        .await?
        .pop()
        .and_then(|[rows]| rows.parse().ok()))
}

pub(super) fn new_token() -> String {
    format!("hermod-{}", Uuid::new_v4().simple())
}
