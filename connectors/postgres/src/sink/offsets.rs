//! The offset table in PostgreSQL, which stores the sink's committed offsets.

use bytes::Bytes;
use hermod_connectors_kit::offset::{LockedSqlOffset, fenced, from_db_integer, to_db_integer};
use hermod_connectors_sql::sink::{
    error::SqlTransactionError,
    origins::{FENCE_ROWS, OtherWriter, TableOriginSet},
};
use hermod_sdk::{
    Batch, CommittedOffset, ConnectorError, ErrorKind, Position, SinkContext, SinkOwnership, Text,
};
use tokio_postgres::{
    Client, Row, Statement,
    types::{ToSql, Type},
};

use crate::error::{connector_error, transaction_error};

pub(super) const BEGIN: &str = "BEGIN ISOLATION LEVEL READ COMMITTED";

/// Replans for each use, so that rows are looked up by key even if a table was empty at first.
const BEGIN_WITH_NEW_PLANS: &str =
    "BEGIN ISOLATION LEVEL READ COMMITTED; SET LOCAL plan_cache_mode = force_custom_plan";

/// A parameter with its type, which saves the round trip that would ask the server for it.
type TypedParam<'a> = (&'a (dyn ToSql + Sync), Type);

/// Statements that lock and update a stream's offset row.
pub(crate) struct PgOffsetStatements {
    lock: Statement,
    update: Statement,
    advance: Statement,
}

/// The update that moves the offset to the end of a batch.
pub(super) struct OffsetAdvance<'a> {
    key: [&'a str; 3],
    epoch: i64,
    confirmed: i64,
    last: i64,
    position: Option<Vec<u8>>,
}

impl<'a> OffsetAdvance<'a> {
    pub(super) fn new(
        cx: &'a SinkContext,
        batch: &'a Batch,
        confirmed: u64,
    ) -> Result<Self, ConnectorError> {
        let token = &batch.token;
        Ok(Self {
            key: [&cx.workflow, &cx.sink, &token.stream],
            epoch: to_db_integer(token.epoch)?,
            confirmed: to_db_integer(confirmed)?,
            last: to_db_integer(token.last)?,
            position: token.position.as_ref().map(Position::to_bytes),
        })
    }

    /// Returns the statement, which ends with its condition, and takes the [`values`](Self::values)
    /// from `first_parameter` on. It matches no row if this writer is fenced (I5), or if the offset
    /// is not the one that it continues (I17).
    pub(super) fn sql(table: &str, first_parameter: usize) -> String {
        let [workflow, sink, stream, epoch, confirmed, last, position] =
            std::array::from_fn(|index| format!("${}", first_parameter + index));
        format!(
            "UPDATE {table} SET epoch = {epoch}, sequence = GREATEST(sequence, {last}), \
             position = COALESCE({position}, position), updated_at = now() \
             WHERE workflow = {workflow} AND sink = {sink} AND stream = {stream} \
             AND epoch <= {epoch} AND sequence = {confirmed}"
        )
    }

    pub(super) fn values(&self) -> [&(dyn ToSql + Sync); 7] {
        let [workflow, sink, stream] = &self.key;
        [
            workflow,
            sink,
            stream,
            &self.epoch,
            &self.confirmed,
            &self.last,
            &self.position,
        ]
    }
}

/// Returns the statement that creates the offset table. Pages are left half empty, so that the
/// rows, which change with every batch, get HOT updates.
pub(crate) fn create_sql(table: &str) -> String {
    format!(
        "CREATE TABLE IF NOT EXISTS {table} (workflow text NOT NULL, sink text NOT NULL, stream text NOT NULL, \
         epoch bigint NOT NULL, sequence bigint, position bytea, updated_at timestamptz NOT NULL DEFAULT now(), \
         PRIMARY KEY (workflow, sink, stream)) WITH (fillfactor = 50)"
    )
}

impl PgOffsetStatements {
    pub(crate) async fn prepare(
        client: &Client,
        table: &str,
    ) -> Result<Self, tokio_postgres::Error> {
        let row_filter = "workflow = $1 AND sink = $2 AND stream = $3";
        let lock = format!("SELECT epoch, sequence FROM {table} WHERE {row_filter} FOR UPDATE");
        let update = format!(
            "UPDATE {table} SET epoch = $4, sequence = GREATEST(sequence, $5), \
             position = COALESCE($6, position), updated_at = now() WHERE {row_filter}"
        );
        // I5: the division fails the transaction unless the row matches, so no later statement runs.
        let advance = format!(
            "WITH advanced AS ({} RETURNING 1) SELECT 1 / count(*) FROM advanced",
            OffsetAdvance::sql(table, 1)
        );
        let (lock, update, advance) = tokio::try_join!(
            client.prepare(&lock),
            client.prepare(&update),
            client.prepare(&advance)
        )?;
        Ok(Self {
            lock,
            update,
            advance,
        })
    }

    /// Starts a transaction and locks the offset row. `owner` is the workflow and sink.
    pub(crate) async fn begin(
        &self,
        client: &Client,
        owner: (&str, &str),
        batch: &Batch,
        ignores_cached_plans: bool,
    ) -> Result<LockedSqlOffset, ConnectorError> {
        let begin = if ignores_cached_plans {
            BEGIN_WITH_NEW_PLANS
        } else {
            BEGIN
        };
        let (started, offset) =
            tokio::join!(biased; client.batch_execute(begin), self.lock(client, owner, batch));
        started.map_err(connector_error)?;
        offset
    }

    /// Locks the offset row in the open transaction.
    pub(crate) async fn lock(
        &self,
        client: &Client,
        owner: (&str, &str),
        batch: &Batch,
    ) -> Result<LockedSqlOffset, ConnectorError> {
        let stream = &*batch.token.stream;
        let row = client
            .query_opt(&self.lock, &[&owner.0, &owner.1, &stream])
            .await
            .map_err(connector_error)?;
        check_epoch(row.as_ref(), stream, batch.token.epoch)
    }

    /// Moves the offset to the end of a batch. It divides by zero if the update matches no row.
    pub(super) async fn advance(
        &self,
        client: &Client,
        advance: &OffsetAdvance<'_>,
    ) -> Result<u64, tokio_postgres::Error> {
        client.execute(&self.advance, &advance.values()).await
    }

    /// Updates the offset in the same transaction as the data, and commits both atomically.
    pub(crate) async fn commit(
        &self,
        client: &Client,
        owner: (&str, &str),
        batch: &Batch,
        last: u64,
        position: Option<&Position>,
    ) -> Result<(), SqlTransactionError> {
        let stream = &*batch.token.stream;
        let (epoch, last) = (to_db_integer(batch.token.epoch)?, to_db_integer(last)?);
        let position = position.map(Position::to_bytes);
        let values: [&(dyn ToSql + Sync); 6] =
            [&owner.0, &owner.1, &stream, &epoch, &last, &position];
        let (updated, committed) = tokio::join!(
            biased;
            client.execute(&self.update, &values),
            client.batch_execute("COMMIT"),
        );
        if updated.map_err(connector_error)? != 1 {
            let message = "the offset row disappeared although it was locked";
            return Err(ConnectorError::new(ErrorKind::Internal, message).into());
        }
        committed.map_err(transaction_error)
    }
}

/// Reads a locked offset row, and rejects the batch if this writer has been fenced.
fn check_epoch(
    row: Option<&Row>,
    stream: &str,
    epoch: u64,
) -> Result<LockedSqlOffset, ConnectorError> {
    let read = |row: &Row| Ok((row.try_get("epoch")?, row.try_get("sequence")?));
    let row = row.map(read).transpose().map_err(connector_error)?;
    LockedSqlOffset::from_row(row, stream, epoch)
}

/// Claims the sink under a lease's epoch in one transaction, and returns the committed offsets of
/// its streams.
pub(crate) async fn claim(
    client: &mut Client,
    table: &str,
    cx: &SinkContext,
) -> Result<Vec<CommittedOffset>, ConnectorError> {
    if cx.stream.is_empty() {
        let message = "the stream name must not be empty, because the empty name is reserved for the fence row";
        return Err(ConnectorError::new(ErrorKind::Internal, message));
    }
    let transaction = client.transaction().await.map_err(connector_error)?;
    let (workflow, sink, stream) = (&*cx.workflow, &*cx.sink, &*cx.stream);
    let epoch = to_db_integer(cx.epoch)?;
    let sink_filter = "workflow = $1 AND sink = $2";

    // I5: lock the fence row first, so that two writers never raise epochs concurrently.
    let insert = format!(
        "INSERT INTO {table} (workflow, sink, stream, epoch) VALUES ($1, $2, $3, $4) ON CONFLICT DO NOTHING"
    );
    transaction
        .execute(&insert, &[&workflow, &sink, &"", &0_i64])
        .await
        .map_err(connector_error)?;
    let fence = format!("SELECT epoch FROM {table} WHERE {sink_filter} AND stream = '' FOR UPDATE");
    let row = transaction
        .query_one(&fence, &[&workflow, &sink])
        .await
        .map_err(connector_error)?;
    let fence = from_db_integer(row.try_get(0).map_err(connector_error)?)?;
    if fence > cx.epoch {
        return Err(fenced("", fence, cx.epoch));
    }

    match cx.tenure {
        // Fence all rows, including those of streams that other nodes are still writing.
        SinkOwnership::Owner => {
            let bump_epoch = format!(
                "UPDATE {table} SET epoch = $3, updated_at = now() WHERE {sink_filter} AND epoch < $3"
            );
            transaction
                .execute(&bump_epoch, &[&workflow, &sink, &epoch])
                .await
        }
        SinkOwnership::Drain => {
            let bump_epoch = format!(
                "UPDATE {table} SET epoch = $4, updated_at = now() \
                 WHERE {sink_filter} AND stream = $3 AND epoch < $4"
            );
            transaction
                .execute(&bump_epoch, &[&workflow, &sink, &stream, &epoch])
                .await
        }
    }
    .map_err(connector_error)?;
    transaction
        .execute(&insert, &[&workflow, &sink, &stream, &epoch])
        .await
        .map_err(connector_error)?;

    let offsets = read_all(transaction.client(), table, cx).await?;
    transaction.commit().await.map_err(connector_error)?;
    Ok(offsets)
}

/// Rewinds a stream's offset to an earlier sequence number, unless this writer has been fenced.
pub(crate) async fn rewind(
    client: &Client,
    table: &str,
    cx: &SinkContext,
    last: Option<u64>,
) -> Result<(), ConnectorError> {
    let sql = format!(
        "UPDATE {table} SET sequence = $5, updated_at = now() \
         WHERE workflow = $1 AND sink = $2 AND stream = $3 AND epoch = $4"
    );
    let (workflow, sink, stream) = (&*cx.workflow, &*cx.sink, &*cx.stream);
    let (epoch, last) = (
        to_db_integer(cx.epoch)?,
        last.map(to_db_integer).transpose()?,
    );
    let values: [&(dyn ToSql + Sync); 5] = [&workflow, &sink, &stream, &epoch, &last];
    let changed = client.execute(&sql, &values).await;
    if changed.map_err(connector_error)? == 0 {
        // I5: a newer owner has raised the epoch.
        let message = format!("the stream `{stream}` is no longer owned under epoch {epoch}");
        return Err(ConnectorError::new(ErrorKind::Fenced, message));
    }
    Ok(())
}

/// Adds origins to those recorded in the sink's fence row, and returns all of them.
pub(crate) async fn record_origins(
    client: &Client,
    table: &str,
    cx: &SinkContext,
    origins: &TableOriginSet,
) -> Result<TableOriginSet, ConnectorError> {
    let fence_filter = "workflow = $1 AND sink = $2 AND stream = ''";
    let workflow = &*cx.workflow;
    let sink = &*cx.sink;
    let key: [TypedParam<'_>; 2] = [(&workflow, Type::TEXT), (&sink, Type::TEXT)];
    let select = format!("SELECT position FROM {table} WHERE {fence_filter}");
    if *origins == TableOriginSet::default() {
        let row = client.query_typed_opt(&select, &key).await;
        return parse_origins(row.map_err(connector_error)?.as_ref());
    }

    let lock = format!("{select} FOR UPDATE");
    let (started, row) = tokio::join!(
        biased;
        client.batch_execute("BEGIN"),
        client.query_typed_opt(&lock, &key),
    );
    let merged = started
        .and(row)
        .map_err(connector_error)
        .and_then(|row| parse_origins(row.as_ref()));
    let mut merged = match merged {
        Ok(merged) => merged,
        Err(error) => {
            // The first error is the one to report.
            drop(client.batch_execute("ROLLBACK").await);
            return Err(error);
        }
    };
    merged.merge(origins);

    let update = format!("UPDATE {table} SET position = $3 WHERE {fence_filter}");
    let bytes = merged.to_bytes();
    let values = [&key[..], &[(&bytes, Type::BYTEA)]].concat();
    let (updated, committed) = tokio::join!(
        biased;
        client.execute_typed(&update, &values),
        client.batch_execute("COMMIT"),
    );
    updated.and(committed).map_err(connector_error)?;
    Ok(merged)
}

fn parse_origins(row: Option<&Row>) -> Result<TableOriginSet, ConnectorError> {
    let stored: Option<Option<&[u8]>> = row
        .map(|row| row.try_get(0))
        .transpose()
        .map_err(connector_error)?;
    TableOriginSet::from_bytes(stored.flatten().unwrap_or_default())
}

/// Reads the committed offsets of all of a sink's streams, and fails if this writer is fenced.
pub(crate) async fn read_all(
    client: &Client,
    table: &str,
    cx: &SinkContext,
) -> Result<Vec<CommittedOffset>, ConnectorError> {
    let list = format!(
        "SELECT stream, epoch, sequence, position FROM {table} \
         WHERE workflow = $1 AND sink = $2 AND stream <> '' ORDER BY stream"
    );
    let rows = client
        .query_typed(
            &list,
            &[(&&*cx.workflow, Type::TEXT), (&&*cx.sink, Type::TEXT)],
        )
        .await
        .map_err(connector_error)?;

    let mut offsets = Vec::new();
    for row in &rows {
        let name: &str = row.try_get(0).map_err(connector_error)?;
        let row_epoch = from_db_integer(row.try_get(1).map_err(connector_error)?)?;
        if name == &*cx.stream && row_epoch > cx.epoch {
            return Err(fenced(name, row_epoch, cx.epoch));
        }
        offsets.extend(parse_committed(row, name, row_epoch)?);
    }
    Ok(offsets)
}

/// Reads the origins that other sinks have recorded.
pub(crate) async fn other_writers(
    client: &Client,
    table: &str,
    cx: &SinkContext,
) -> Result<Vec<OtherWriter>, ConnectorError> {
    let select = format!("SELECT workflow, sink, position FROM {table} WHERE {FENCE_ROWS}");
    let rows = client
        .query_typed(&select, &[])
        .await
        .map_err(connector_error)?;
    let writer = |row: &Row| {
        let (workflow, sink) = (row.try_get(0).ok()?, row.try_get(1).ok()?);
        OtherWriter::from_row(cx, workflow, sink, row.try_get(2).ok()?)
    };
    Ok(rows.iter().filter_map(writer).collect())
}

/// Reads the table states that are stored under some keys. Each is empty if there is none.
pub(crate) async fn load_table_states(
    client: &Client,
    table: &str,
    cx: &SinkContext,
    keys: &[String],
) -> Result<Vec<Vec<u8>>, ConnectorError> {
    let select = format!(
        "SELECT COALESCE(t.position, '') FROM unnest($2) WITH ORDINALITY AS k (key, at) \
         LEFT JOIN {table} t ON t.workflow = $1 AND t.sink = k.key AND t.stream = '' ORDER BY k.at"
    );
    let workflow = &*cx.workflow;
    client
        .query_typed(
            &select,
            &[(&workflow, Type::TEXT), (&keys, Type::TEXT_ARRAY)],
        )
        .await
        .and_then(|rows| rows.iter().map(|row| row.try_get(0)).collect())
        .map_err(connector_error)
}

/// Stores table states under distinct keys.
pub(crate) async fn save_table_states(
    client: &Client,
    table: &str,
    cx: &SinkContext,
    states: &[(String, Vec<u8>)],
) -> Result<(), ConnectorError> {
    let upsert = format!(
        "INSERT INTO {table} (workflow, sink, stream, epoch, position) \
         SELECT $1, key, '', $2, state FROM unnest($3, $4) AS s (key, state) ORDER BY key \
         ON CONFLICT (workflow, sink, stream) DO UPDATE SET position = EXCLUDED.position, updated_at = now()"
    );
    let workflow = &*cx.workflow;
    let epoch = to_db_integer(cx.epoch)?;
    let (keys, states): (Vec<_>, Vec<_>) = states.iter().map(|(key, state)| (key, state)).unzip();
    let values: [TypedParam<'_>; 4] = [
        (&workflow, Type::TEXT),
        (&epoch, Type::INT8),
        (&keys, Type::TEXT_ARRAY),
        (&states, Type::BYTEA_ARRAY),
    ];
    client
        .execute_typed(&upsert, &values)
        .await
        .map(drop)
        .map_err(connector_error)
}

/// Parses an offset row. Returns `None` if its stream has not committed anything yet.
fn parse_committed(
    row: &Row,
    stream: &str,
    epoch: u64,
) -> Result<Option<CommittedOffset>, ConnectorError> {
    let last: Option<i64> = row.try_get(2).map_err(connector_error)?;
    let position: Option<Vec<u8>> = row.try_get(3).map_err(connector_error)?;
    let Some(last) = last else { return Ok(None) };
    // An unreadable position is `Corrupt`, never treated as absent.
    let position = position
        .map(|bytes| Position::from_bytes(&Bytes::from(bytes)))
        .transpose()?;
    Ok(Some(CommittedOffset {
        stream: Text::from(stream),
        epoch,
        last: from_db_integer(last)?,
        position,
    }))
}
