//! Inserts that are stored before they are sent, so that they take effect exactly once.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use hermod_sdk::ConnectorError;
use serde::{Deserialize, Serialize};

use super::{
    client::{ClickHouseClient, parse_field},
    error::{RequestError, ServerFault},
    fence::Fence,
    insert::{Insert, new_token},
    lost_parts::{self, last_block},
    table::TargetTable,
};

/// The faults with which the same insert would fail again.
const LASTING_FAULTS: &[ServerFault] = &[
    ServerFault::Row,
    ServerFault::Statement,
    ServerFault::MissingTable,
];

/// How far the clocks of two nodes may be apart.
const CLOCK_SKEW_MAX: Duration = Duration::from_mins(1);

#[derive(Serialize, Deserialize)]
pub(super) struct Journal {
    token: String,
    pub(super) inserts: Vec<Insert>,
    /// The Unix time before the first attempt, in seconds.
    #[serde(default)]
    created_s: u64,
}

impl Journal {
    pub(super) async fn new(
        client: &ClickHouseClient,
        mut inserts: Vec<Insert>,
    ) -> Result<Self, RequestError> {
        for insert in inserts.iter_mut().filter(|insert| !insert.is_versioned) {
            // Deduplication needs the first attempt to be the very request that the journal repeats.
            insert.native = None;
            insert.block_before = last_block(client, &insert.table).await?.unwrap_or(0);
        }

        Ok(Self {
            token: new_token(),
            created_s: unix_time().as_secs(),
            inserts,
        })
    }

    /// Makes the first attempt. Returns the server's refusal if nothing was written, and the journal
    /// must be withdrawn.
    pub(super) async fn apply(
        &self,
        fence: &Fence,
    ) -> Result<Option<RequestError>, ConnectorError> {
        self.send(fence, LASTING_FAULTS).await
    }

    /// Repeats an attempt whose outcome is unknown. Returns false if the target has none of the
    /// rows and does not take them, so that their messages must be delivered again. `stored` is the
    /// part of a query that selects the journal's row, from `FROM` on.
    pub(super) async fn redo(
        mut self,
        fence: &Fence,
        stored: &str,
    ) -> Result<bool, ConnectorError> {
        let client = &fence.tokens.client;
        if let [insert] = &self.inserts[..]
            && TargetTable::describe(client, &insert.table)
                .await?
                .is_none()
        {
            return Ok(false);
        }

        // A table that has lost its newest parts uses their numbers again.
        for insert in &mut self.inserts {
            if last_block(client, &insert.table).await? < Some(insert.block_before) {
                insert.block_before = 0;
            }
        }

        // Only a bad row proves that the earlier attempt has failed too.
        if self.send(fence, &[ServerFault::Row]).await?.is_some() {
            return Ok(false);
        }

        if self.may_precede_restart(client).await? {
            let mut start = 1;
            for insert in &self.inserts {
                let data = format!(
                    "SELECT substring(journal, {start}, {}) {stored}",
                    insert.size()
                );
                lost_parts::restore(fence, insert, &data).await?;
                start += insert.size();
            }
        }
        Ok(true)
    }

    async fn may_precede_restart(&self, client: &ClickHouseClient) -> Result<bool, RequestError> {
        let [uptime_s] = client.row("SELECT uptime()").await?;
        let age = unix_time().saturating_sub(Duration::from_secs(self.created_s));
        Ok(Duration::from_secs(parse_field(&uptime_s)?) <= age + CLOCK_SKEW_MAX)
    }

    /// Sends the inserts. Returns the error of the first one if it is among `refusals`.
    async fn send(
        &self,
        fence: &Fence,
        refusals: &[ServerFault],
    ) -> Result<Option<RequestError>, ConnectorError> {
        for (index, insert) in self.inserts.iter().enumerate() {
            let token = if insert.is_versioned {
                new_token()
            } else {
                format!("{}-{index}", self.token)
            };
            let Err(error) = insert.send(fence, &token).await else {
                continue;
            };

            return match error.fault() {
                Some(fault) if index == 0 && refusals.contains(&fault) => Ok(Some(error)),
                Some(fault) if LASTING_FAULTS.contains(&fault) => {
                    let remedy =
                        "these rows are committed. Restore the table so that it takes them";
                    Err(ConnectorError::from(error).with_remedy(remedy))
                }
                _ => Err(error.into()),
            };
        }
        Ok(None)
    }
}

fn unix_time() -> Duration {
    SystemTime::now()
        .duration_since(UNIX_EPOCH)
        .unwrap_or_default()
}
