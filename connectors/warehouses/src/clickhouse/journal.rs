//! Inserts that are stored before they are sent, so that they take effect exactly once.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use hermod_sdk::ConnectorError;
use serde::{Deserialize, Serialize};
use uuid::Uuid;

use super::{
    client::{ClickHouseClient, parse_field},
    error::{RequestError, ServerFault},
    fence::Fence,
    insert::Insert,
    syntax::{identifier, list, literal},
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
    /// The result of [`count_rows`] before the first attempt.
    rows_before: Option<u64>,
    /// The Unix time before the first attempt, in seconds.
    #[serde(default)]
    created_s: u64,
}

impl Journal {
    pub(super) async fn new(
        client: &ClickHouseClient,
        inserts: Vec<Insert>,
    ) -> Result<Self, RequestError> {
        Ok(Self {
            token: new_token(),
            rows_before: count_rows(client, &inserts).await?,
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

        // Only a bad row proves that the earlier attempt has failed too.
        let refusals = [ServerFault::Row];
        let was_untouched = self.is_untouched(client).await?;
        let mut refusal = self.send(fence, &refusals).await?;

        // I3: the server records a token just before it commits the part. After a crash in between,
        // it takes the rows for duplicates although it does not have them.
        if refusal.is_none() && was_untouched && self.is_untouched(client).await? {
            self.token.push_str("-again");
            refusal = self.send(fence, &refusals).await?;
        }
        if refusal.is_some() {
            return Ok(false);
        }

        // The count proves nothing if other parts or other clients' rows have arrived.
        if self.may_precede_restart(client).await? {
            let mut start = 1;
            for insert in &self.inserts {
                let data = format!(
                    "SELECT substring(journal, {start}, {}) {stored}",
                    insert.data.len()
                );
                insert_missing_rows(fence, insert, &data).await?;
                start += insert.data.len();
            }
        }
        Ok(true)
    }

    async fn may_precede_restart(&self, client: &ClickHouseClient) -> Result<bool, RequestError> {
        let [uptime_s] = client.row("SELECT uptime()").await?;
        let age = unix_time().saturating_sub(Duration::from_secs(self.created_s));
        Ok(Duration::from_secs(parse_field(&uptime_s)?) <= age + CLOCK_SKEW_MAX)
    }

    async fn is_untouched(&self, client: &ClickHouseClient) -> Result<bool, RequestError> {
        Ok(self.rows_before.is_some()
            && count_rows(client, &self.inserts).await? == self.rows_before)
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
                        "these rows are committed; restore the table so that it takes them";
                    Err(ConnectorError::from(error).with_remedy(remedy))
                }
                _ => Err(error.into()),
            };
        }
        Ok(None)
    }
}

/// Inserts those rows of an insert that its table lacks. `data` is a query for the insert's data.
async fn insert_missing_rows(
    fence: &Fence,
    insert: &Insert,
    data: &str,
) -> Result<(), RequestError> {
    let client = &fence.tokens.client;
    let table = TargetTable::describe(client, &insert.table).await?;
    let Some(table) = table.filter(TargetTable::keeps_rows) else {
        return Ok(());
    };

    // The comparison uses the table's primary index and partitions, as any `IN` does.
    let name = table.name.quoted();
    let columns = list(insert.columns.iter().map(|name| identifier(name)));
    let rows = format!("format(RowBinaryWithNamesAndTypes, assumeNotNull(({data})))");
    let sql = format!(
        "INSERT INTO {name} ({columns}) SELECT {columns} FROM {rows} WHERE ({columns}) NOT IN \
         (SELECT {columns} FROM {name} WHERE ({columns}) IN (SELECT {columns} FROM {rows})) \
         SETTINGS transform_null_in = 1, max_partitions_per_insert_block = 0, \
         insert_deduplication_token = '{}', log_comment = '{}'",
        new_token(),
        fence.insert_label()
    );

    match client.rewrite(&sql).await {
        // For example, an `EPHEMERAL` column cannot be read.
        Err(error) if error.fault() == Some(ServerFault::Statement) => {
            tracing::warn!(
                table = %table.name, %error,
                "cannot check that the server has kept the last insert across its restart"
            );
            Ok(())
        }
        result => result.map_err(|error| {
            error.during(&format!(
                "cannot check the last insert into table `{}`",
                table.name
            ))
        }),
    }
}

fn unix_time() -> Duration {
    SystemTime::now()
        .duration_since(UNIX_EPOCH)
        .unwrap_or_default()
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
