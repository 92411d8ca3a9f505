//! Maintains the offset table in databases that are accessed through plain SQL text.

use async_trait::async_trait;
use bytes::Bytes;
use hermod_connectors_kit::offset::{LockedSqlOffset, fenced, from_db_integer, to_db_integer};
use hermod_connectors_kit::value::ExactValue;
use hermod_sdk::{
    Batch, CommittedOffset, ConnectorError, ErrorKind, Position, SinkContext, SinkOwnership, Text,
};

use super::origins::{FENCE_ROWS, OtherWriter, TableOriginSet};
use crate::hex::decode_hex;

/// Maximum size of the table states that one statement stores, unless it stores only one.
const STATES_BYTES_MAX: usize = 64 << 10;

/// A result row with every value as text.
pub type SqlTextRow = Vec<Option<String>>;

/// A database client that runs plain SQL text.
#[async_trait]
pub trait SqlTextClient: Send {
    /// Statement that starts a write transaction.
    const BEGIN: &'static str;
    /// Suffix that makes a SELECT lock its rows.
    const LOCK: &'static str;
    /// Suffix that makes an INSERT leave an existing row unchanged.
    const ON_CONFLICT_IGNORE: &'static str;

    /// Runs a statement and returns its rows, if any.
    async fn query_as_text(&mut self, sql: &str) -> Result<Vec<SqlTextRow>, ConnectorError>;

    /// Runs statements in order until one fails, and returns the rows of each. A client that can
    /// sends them in one round trip.
    async fn query_all_as_text(
        &mut self,
        statements: &[&str],
    ) -> Result<Vec<Vec<SqlTextRow>>, ConnectorError> {
        let mut results = Vec::with_capacity(statements.len());
        for sql in statements {
            results.push(self.query_as_text(sql).await?);
        }
        Ok(results)
    }

    /// Quotes a string as a SQL literal.
    fn literal(&self, text: &str) -> String;

    /// Returns the name of the offset table.
    fn offset_table_name(&self) -> &str;
}

/// Runs statements, and returns the rows of the last.
async fn query_last<C: SqlTextClient>(
    client: &mut C,
    statements: &[&str],
) -> Result<Vec<SqlTextRow>, ConnectorError> {
    let mut results = client.query_all_as_text(statements).await?;
    Ok(results.pop().unwrap_or_default())
}

/// Decodes the hex-encoded bytes in the first row. They are empty if there is no row.
fn stored_bytes(rows: &[SqlTextRow]) -> Result<Vec<u8>, ConnectorError> {
    let encoded = rows.first().and_then(|row| row.first()?.as_deref());
    decode_hex(encoded.unwrap_or_default()).ok_or_else(corrupt_position)
}

fn sink_predicate(client: &impl SqlTextClient, cx: &SinkContext) -> String {
    let (workflow, sink) = (client.literal(&cx.workflow), client.literal(&cx.sink));
    format!("workflow = {workflow} AND sink = {sink}")
}

fn insert<C: SqlTextClient>(client: &C, cx: &SinkContext, stream: &str, epoch: i64) -> String {
    let names = [&*cx.workflow, &*cx.sink, stream].map(|name| client.literal(name));
    format!(
        "INSERT INTO {} (workflow, sink, stream, epoch) VALUES ({}, {epoch}) {}",
        client.offset_table_name(),
        names.join(", "),
        C::ON_CONFLICT_IGNORE
    )
}

fn integer(row: &SqlTextRow, index: usize) -> Result<Option<i64>, ConnectorError> {
    let text = row.get(index).and_then(Option::as_deref);
    text.map(str::parse).transpose().map_err(|_| {
        let message = "the offset table contains a value that is not an integer";
        ConnectorError::new(ErrorKind::Corrupt, message)
    })
}

/// Acquires the sink at the lease's epoch in one transaction, and returns the committed offset of
/// each stream.
pub async fn acquire<C: SqlTextClient>(
    client: &mut C,
    cx: &SinkContext,
) -> Result<Vec<CommittedOffset>, ConnectorError> {
    if cx.stream.is_empty() {
        let message = "the stream name is empty, but the empty name is reserved for the fence row";
        return Err(ConnectorError::new(ErrorKind::Internal, message));
    }
    let (offset_table, sink_filter) = (
        client.offset_table_name().to_owned(),
        sink_predicate(client, cx),
    );
    let epoch = to_db_integer(cx.epoch)?;
    let stream = client.literal(&cx.stream);

    // I5: lock the fence row first, so that two writers never raise epochs concurrently.
    let insert_fence = insert(client, cx, "", 0);
    let fence = format!(
        "SELECT CAST(epoch AS CHAR) FROM {offset_table} WHERE {sink_filter} AND stream = ''{}",
        C::LOCK
    );
    let rows = query_last(client, &[C::BEGIN, &insert_fence, &fence]).await?;
    let fence = rows.first().map(|row| integer(row, 0)).transpose()?;
    let fence = from_db_integer(fence.flatten().unwrap_or_default())?;
    if fence > cx.epoch {
        client.query_as_text("ROLLBACK").await?;
        return Err(fenced("", fence, cx.epoch));
    }
    // An owner raises the epoch of all rows, including streams that other nodes are still writing.
    let scope = match cx.tenure {
        SinkOwnership::Owner => String::new(),
        SinkOwnership::Drain => format!(" AND stream = {stream}"),
    };
    let bump_epoch = format!(
        "UPDATE {offset_table} SET epoch = {epoch}, updated_at = CURRENT_TIMESTAMP WHERE {sink_filter}{scope} AND epoch < {epoch}"
    );
    let insert_stream = insert(client, cx, &cx.stream, epoch);
    let streams = select_streams(client, cx);
    let mut committed = Vec::new();
    for row in query_last(client, &[&bump_epoch, &insert_stream, &streams]).await? {
        let stream_epoch = from_db_integer(integer(&row, 1)?.unwrap_or_default())?;
        if row.first().and_then(Option::as_deref) == Some(&*cx.stream) && stream_epoch > cx.epoch {
            client.query_as_text("ROLLBACK").await?;
            return Err(fenced(&cx.stream, stream_epoch, cx.epoch));
        }
        committed.extend(parse_committed(&row)?);
    }
    client.query_as_text("COMMIT").await?;
    Ok(committed)
}

/// Reads the committed offsets of all of a sink's streams.
pub async fn read_all<C: SqlTextClient>(
    client: &mut C,
    cx: &SinkContext,
) -> Result<Vec<CommittedOffset>, ConnectorError> {
    let streams = select_streams(client, cx);
    let rows = query_last(client, &[&streams]).await?;
    rows.iter()
        .filter_map(|row| parse_committed(row).transpose())
        .collect()
}

fn select_streams<C: SqlTextClient>(client: &C, cx: &SinkContext) -> String {
    format!(
        "SELECT stream, CAST(epoch AS CHAR), CAST(sequence AS CHAR), HEX(position) FROM {} \
         WHERE {} AND stream <> '' ORDER BY stream",
        client.offset_table_name(),
        sink_predicate(client, cx)
    )
}

fn parse_committed(row: &SqlTextRow) -> Result<Option<CommittedOffset>, ConnectorError> {
    let Some(last) = integer(row, 2)? else {
        return Ok(None);
    };
    Ok(Some(CommittedOffset {
        stream: Text::from(row.first().cloned().flatten().unwrap_or_default()),
        epoch: from_db_integer(integer(row, 1)?.unwrap_or_default())?,
        last: from_db_integer(last)?,
        position: stored_position(row.get(3).and_then(Option::as_deref))?,
    }))
}

/// Decodes the hex-encoded position of an offset row.
fn stored_position(hex: Option<&str>) -> Result<Option<Position>, ConnectorError> {
    let Some(hex) = hex.filter(|hex| !hex.is_empty()) else {
        return Ok(None);
    };
    // An unreadable position is `Corrupt`; it must never be treated as absent.
    let bytes = decode_hex(hex).ok_or_else(corrupt_position)?;
    Ok(Some(Position::from_bytes(&Bytes::from(bytes))?))
}

fn corrupt_position() -> ConnectorError {
    let message = "the offset table contains an unreadable position";
    ConnectorError::new(ErrorKind::Corrupt, message)
}

/// Resets a stream's offset to an earlier sequence number, provided that this writer still owns the
/// stream.
pub async fn rewind<C: SqlTextClient>(
    client: &mut C,
    cx: &SinkContext,
    last: Option<u64>,
) -> Result<(), ConnectorError> {
    let (offset_table, sink_filter) = (
        client.offset_table_name().to_owned(),
        sink_predicate(client, cx),
    );
    let epoch = to_db_integer(cx.epoch)?;
    let stream = client.literal(&cx.stream);
    let last = last.map(to_db_integer).transpose()?;
    let last = last.map_or("NULL".to_owned(), |last| last.to_string());
    let row_filter = format!("{sink_filter} AND stream = {stream} AND epoch = {epoch}");
    let lock_query = format!(
        "SELECT stream FROM {offset_table} WHERE {row_filter}{}",
        C::LOCK
    );
    if query_last(client, &[C::BEGIN, &lock_query])
        .await?
        .is_empty()
    {
        client.query_as_text("ROLLBACK").await?;
        // I5: a newer owner has raised the epoch.
        let message = format!("stream `{}` is no longer owned at epoch {epoch}", cx.stream);
        return Err(ConnectorError::new(ErrorKind::Fenced, message));
    }
    let update = format!(
        "UPDATE {offset_table} SET sequence = {last}, updated_at = CURRENT_TIMESTAMP WHERE {row_filter}"
    );
    query_last(client, &[&update, "COMMIT"]).await.map(drop)
}

/// Adds origins to those recorded in the sink's fence row, and returns the combined set.
pub async fn record_origins<C: SqlTextClient>(
    client: &mut C,
    cx: &SinkContext,
    new: &TableOriginSet,
) -> Result<TableOriginSet, ConnectorError> {
    let (offset_table, sink_filter) = (
        client.offset_table_name().to_owned(),
        sink_predicate(client, cx),
    );
    let fence_filter = format!("{sink_filter} AND stream = ''");
    let select = format!("SELECT HEX(position) FROM {offset_table} WHERE {fence_filter}");

    // Origins are never removed, so those that are recorded need no lock.
    let rows = client.query_as_text(&select).await?;
    let mut origins = TableOriginSet::from_bytes(&stored_bytes(&rows)?)?;
    if !origins.merge(new) {
        return Ok(origins);
    }

    let rows = query_last(client, &[C::BEGIN, &(select + C::LOCK)]).await?;
    let mut origins = TableOriginSet::from_bytes(&stored_bytes(&rows)?)?;
    origins.merge(new);
    let encoded = hex_literal(&origins.to_bytes());
    let update = format!("UPDATE {offset_table} SET position = {encoded} WHERE {fence_filter}");
    query_last(client, &[&update, "COMMIT"]).await?;
    Ok(origins)
}

/// Reads the origins that other sinks have recorded.
pub async fn other_writers<C: SqlTextClient>(
    client: &mut C,
    cx: &SinkContext,
) -> Result<Vec<OtherWriter>, ConnectorError> {
    let select = format!(
        "SELECT CAST(workflow AS CHAR), CAST(sink AS CHAR), HEX(position) FROM {} WHERE {FENCE_ROWS}",
        client.offset_table_name()
    );
    let writer = |row: SqlTextRow| {
        let [workflow, sink, origins] = <[Option<String>; 3]>::try_from(row).ok()?;
        OtherWriter::from_row(cx, workflow?, sink?, &decode_hex(&origins?)?)
    };
    let rows = client.query_as_text(&select).await?;
    Ok(rows.into_iter().filter_map(writer).collect())
}

/// Reads several table states, in the order of their keys.
pub async fn load_table_states<C: SqlTextClient>(
    client: &mut C,
    cx: &SinkContext,
    keys: &[String],
) -> Result<Vec<Vec<u8>>, ConnectorError> {
    let workflow = client.literal(&cx.workflow);
    let selects: Vec<String> = keys
        .iter()
        .map(|key| {
            format!(
                "SELECT HEX(position) FROM {} WHERE workflow = {workflow} AND sink = {} AND stream = ''",
                client.offset_table_name(),
                client.literal(key)
            )
        })
        .collect();

    let selects: Vec<&str> = selects.iter().map(String::as_str).collect();
    let results = client.query_all_as_text(&selects).await?;
    results.iter().map(|rows| stored_bytes(rows)).collect()
}

/// Stores several table states, whose keys are distinct.
pub async fn save_table_states<C: SqlTextClient>(
    client: &mut C,
    cx: &SinkContext,
    mut states: &[(String, Vec<u8>)],
) -> Result<(), ConnectorError> {
    // Outside a transaction, each statement waits for the server's disk, so states share them.
    let mut statements = Vec::new();
    while !states.is_empty() {
        let mut bytes = 0;
        let fitting = states.iter().take_while(|(key, state)| {
            bytes += key.len() + state.len();
            bytes <= STATES_BYTES_MAX
        });
        let (first, rest) = states.split_at(fitting.count().max(1));
        statements.extend(save_states_sql(client, cx, first)?);
        states = rest;
    }

    let statements: Vec<&str> = statements.iter().map(String::as_str).collect();
    client.query_all_as_text(&statements).await.map(drop)
}

/// Returns the statements that create the missing rows of some table states, and then fill all.
fn save_states_sql<C: SqlTextClient>(
    client: &C,
    cx: &SinkContext,
    states: &[(String, Vec<u8>)],
) -> Result<[String; 2], ConnectorError> {
    let offset_table = client.offset_table_name();
    let workflow = client.literal(&cx.workflow);
    let epoch = to_db_integer(cx.epoch)?;

    let mut keys = Vec::new();
    let mut rows = Vec::new();
    let mut cases = Vec::new();
    for (key, state) in states {
        let key = client.literal(key);
        rows.push(format!("({workflow}, {key}, '', {epoch})"));
        cases.push(format!("WHEN {key} THEN {}", hex_literal(state)));
        keys.push(key);
    }

    Ok([
        format!(
            "INSERT INTO {offset_table} (workflow, sink, stream, epoch) VALUES {} {}",
            rows.join(", "),
            C::ON_CONFLICT_IGNORE
        ),
        format!(
            "UPDATE {offset_table} SET position = CASE sink {} END, updated_at = CURRENT_TIMESTAMP \
             WHERE workflow = {workflow} AND sink IN ({}) AND stream = ''",
            cases.join(" "),
            keys.join(", ")
        ),
    ])
}

/// Starts a transaction and locks the stream's offset row.
pub async fn begin<C: SqlTextClient>(
    client: &mut C,
    cx: &SinkContext,
    batch: &Batch,
) -> Result<LockedSqlOffset, ConnectorError> {
    let stream = client.literal(&batch.token.stream);
    let lock = format!(
        "SELECT CAST(epoch AS CHAR), CAST(sequence AS CHAR) FROM {} WHERE {} AND stream = {stream}{}",
        client.offset_table_name(),
        sink_predicate(client, cx),
        C::LOCK
    );
    let rows = query_last(client, &[C::BEGIN, &lock]).await?;
    let parse_row = |row: &SqlTextRow| -> Result<_, ConnectorError> {
        Ok((integer(row, 0)?.unwrap_or_default(), integer(row, 1)?))
    };
    let row = rows.first().map(parse_row).transpose()?;
    LockedSqlOffset::from_row(row, &batch.token.stream, batch.token.epoch)
}

/// Returns the statement that stores the offset in the same transaction as the data.
pub fn update_offset_sql<C: SqlTextClient>(
    client: &C,
    cx: &SinkContext,
    batch: &Batch,
    last: u64,
    position: Option<&Position>,
) -> Result<String, ConnectorError> {
    let (epoch, last) = (to_db_integer(batch.token.epoch)?, to_db_integer(last)?);
    let position = position.map_or(String::new(), |position| {
        format!(", position = {}", hex_literal(&position.to_bytes()))
    });
    Ok(format!(
        "UPDATE {} SET epoch = {epoch}, sequence = CASE WHEN sequence > {last} THEN sequence ELSE {last} END{position}, \
         updated_at = CURRENT_TIMESTAMP WHERE {} AND stream = {}",
        client.offset_table_name(),
        sink_predicate(client, cx),
        client.literal(&batch.token.stream)
    ))
}

/// Formats bytes as a SQL hexadecimal literal.
pub fn hex_literal(bytes: &[u8]) -> String {
    format!("x'{}'", ExactValue::Bytes(bytes.into()).text())
}
