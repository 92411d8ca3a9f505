//! Opens the source at its stored position or at the configured start.

use std::{
    collections::VecDeque,
    time::{SystemTime, UNIX_EPOCH},
};

use hermod_sdk::{ConnectorError, ErrorKind, Position, SourceContext, Text};

use super::{
    RedisReadMode, RedisStreamSource,
    config::{RedisLossPolicy, RedisSourceConfig, RedisStartFrom},
    cursor::RedisStreamCursor,
    fetch::{EntrySizeEstimator, handle_loss},
    group::{RedisGroupConsumer, RedisPendingEntries},
    group_progress::GroupProgress,
    position::{RedisPositionKind, RedisStreamPosition},
    standalone::RedisStandaloneReader,
};
use crate::redis::{
    client::{RedisConnection, RedisMode},
    entry::RedisEntryId,
    protocol::cmd,
    replication::{ReplicaQuorum, WriteEffect},
    stream_info::{RedisStreamInfo, parse_stream_info},
    topology,
};

pub(crate) async fn source(
    config: RedisSourceConfig,
    position: Option<Position>,
    cx: &SourceContext,
) -> Result<RedisStreamSource, ConnectorError> {
    let streams = config.streams();
    let mut stored_positions = Vec::new();
    for stream in &streams {
        stored_positions.push(stored_position(position.as_ref(), stream)?);
    }
    let connection = connect(&config, &streams).await?;
    let unread: Vec<usize> = (0..streams.len())
        .filter(|index| stored_positions[*index].is_none())
        .collect();
    let reader = if let Some(name) = config.group.clone() {
        for (stream, stream_position) in streams.iter().zip(&stored_positions) {
            ensure_group(
                &connection,
                &config,
                &name,
                stream,
                stream_position.as_ref(),
            )
            .await?;
        }
        let consumer = config.consumer.clone();
        let consumer = consumer.unwrap_or_else(|| format!("hermod:{}/{}", cx.workflow, cx.source));
        RedisReadMode::Group {
            group: Box::new(RedisGroupConsumer::new(name, consumer, &config)),
            in_flight: None,
            session_id: new_session_id(),
            pending: streams
                .iter()
                .map(|_| RedisPendingEntries::default())
                .collect(),
            ack_connection: RedisConnection::open_at(&config.server, connection.address()).await?,
        }
    } else {
        let mut cursors = Vec::new();
        for (stream, stream_position) in streams.iter().zip(stored_positions) {
            cursors.push(initial_cursor(&connection, &config, stream, stream_position).await?);
        }
        RedisReadMode::Standalone {
            reader: RedisStandaloneReader {
                cursors,
                on_loss: config.on_loss,
                backlog: None,
                last_loss: None,
            },
            in_flight: None,
        }
    };
    let mut source = RedisStreamSource {
        connection,
        reader,
        streams: streams.into_iter().map(Text::from).collect(),
        ready: VecDeque::new(),
        initial_positions: VecDeque::new(),
        size_estimator: EntrySizeEstimator::default(),
        payload_field: config.payload_field,
        generation: cx.generation,
        position_every_message: true,
    };

    // I2: store the starting point of `new` now, however late the first entry arrives. Several streams
    // are always announced, so that watermarks wait for those that are read later.
    let starts_now = config.group.is_none() && config.start == RedisStartFrom::New;
    if starts_now || source.streams.len() > 1 {
        for index in unread {
            let position = source.position(index, starting_point(&source.reader, index))?;
            source.initial_positions.push_back(position);
        }
    }
    Ok(source)
}

/// Opens the source behind the gaps that its streams have now. Any later one is treated as configured.
pub(crate) async fn after_gap(
    config: RedisSourceConfig,
    position: Option<Position>,
    cx: &SourceContext,
) -> Result<RedisStreamSource, ConnectorError> {
    let on_loss = config.on_loss;
    let tolerant = RedisSourceConfig {
        on_loss: RedisLossPolicy::Continue,
        ..config
    };
    let mut source = source(tolerant, position.clone(), cx).await?;
    source.pass_gaps(on_loss).await?;

    source.initial_positions.clear();
    let is_group = matches!(source.reader, RedisReadMode::Group { .. });
    for index in 0..source.streams.len() {
        let start = stored_position(position.as_ref(), &source.streams[index])?
            .filter(|_| is_group)
            .unwrap_or_else(|| starting_point(&source.reader, index));
        let start = source.position(index, start)?;
        source.initial_positions.push_back(start);
    }
    Ok(source)
}

/// Returns the position in a stream before its first entry is read.
fn starting_point(mode: &RedisReadMode, index: usize) -> RedisPositionKind {
    match mode {
        RedisReadMode::Standalone { reader, .. } => RedisPositionKind::Entry {
            id: reader.cursors[index].id,
            number: reader.cursors[index].number,
        },
        RedisReadMode::Group {
            group, session_id, ..
        } => RedisPositionKind::Given {
            group: group.name.clone(),
            session_id: *session_id,
            count: 0,
            id: RedisEntryId::ZERO,
        },
    }
}

/// Connects to the server of the streams, which in a cluster must share a slot.
async fn connect(
    config: &RedisSourceConfig,
    streams: &[String],
) -> Result<RedisConnection, ConnectorError> {
    let first_stream = streams.first().map_or("", String::as_str);
    let connection = topology::connect_for(&config.server, first_stream).await?;
    if connection.mode() != RedisMode::Cluster || streams.len() < 2 {
        return Ok(connection);
    }
    let mut command = cmd("EXISTS");
    for stream in streams {
        command.arg(stream);
    }
    match connection
        .try_query(command, "locating the streams")
        .await?
    {
        Err(reply) if reply.code == "CROSSSLOT" => Err(reply.to_error("locating the streams")),
        _ => Ok(connection),
    }
}

/// Returns the stored position for a stream.
fn stored_position(
    position: Option<&Position>,
    stream: &str,
) -> Result<Option<RedisPositionKind>, ConnectorError> {
    let Some(position) = position else {
        return Ok(None);
    };
    if !position.is_partitioned() {
        // Not a position written by this source, whatever it contains.
        position.decode::<RedisStreamPosition>()?;
        let message = "the stored position is not a Redis stream position";
        return Err(ConnectorError::new(ErrorKind::Corrupt, message));
    }
    let part = position.part(stream);
    let stream_position = part
        .map(|part| part.decode::<RedisStreamPosition>())
        .transpose()?;
    Ok(stream_position.map(|RedisStreamPosition(stream_position)| stream_position))
}

async fn stream_info(
    connection: &RedisConnection,
    stream: &str,
) -> Result<Option<RedisStreamInfo>, ConnectorError> {
    let mut command = cmd("XINFO");
    command.arg("STREAM").arg(stream);
    parse_stream_info(connection.try_query(command, "inspecting a stream").await?)
}

async fn initial_cursor(
    connection: &RedisConnection,
    config: &RedisSourceConfig,
    stream: &str,
    stream_position: Option<RedisPositionKind>,
) -> Result<RedisStreamCursor, ConnectorError> {
    let (id, number) = match stream_position {
        Some(RedisPositionKind::Entry { id, number }) => (id, number),
        Some(RedisPositionKind::Given { group, .. }) => {
            let message = format!(
                "stream `{stream}` was previously read through group `{group}`, so it is \
                 unknown which entries went to its other consumers"
            );
            return Err(ConnectorError::new(ErrorKind::Corrupt, message)
                .with_remedy("set `group` again, or reset the source position"));
        }
        None if config.start == RedisStartFrom::New => {
            let info = stream_info(connection, stream).await?.unwrap_or_default();
            (info.newest, info.added)
        }
        None => (RedisEntryId::ZERO, None),
    };
    Ok(RedisStreamCursor {
        stream: stream.to_owned(),
        id,
        number,
    })
}

/// Creates the consumer group if it does not exist.
async fn ensure_group(
    connection: &RedisConnection,
    config: &RedisSourceConfig,
    group: &str,
    stream: &str,
    stream_position: Option<&RedisPositionKind>,
) -> Result<(), ConnectorError> {
    let start_id = match stream_position {
        _ if has_group(connection, group, stream).await? => return Ok(()),
        Some(RedisPositionKind::Entry { id, .. }) => id.to_string(),
        // Entries that were in the stream when the group was lost may be undelivered, so the new
        // group starts at the beginning.
        Some(RedisPositionKind::Given {
            group: stored_group,
            id,
            ..
        }) if stored_group == group => {
            let loss = format!(
                "group `{group}` of stream `{stream}` disappeared after entry `{id}`: the \
                 stream was deleted, evicted or lost by the server"
            );
            handle_loss(loss, config.on_loss)?;
            "0".to_owned()
        }
        _ => match config.start {
            RedisStartFrom::Oldest => "0".to_owned(),
            RedisStartFrom::New => "$".to_owned(),
        },
    };
    let mut command = cmd("XGROUP");
    command
        .arg("CREATE")
        .arg(stream)
        .arg(group)
        .arg(start_id)
        .arg("MKSTREAM");
    match connection
        .try_query(command, "creating the consumer group")
        .await?
    {
        Err(error_reply) if error_reply.code != "BUSYGROUP" => {
            Err(error_reply.to_error("creating the consumer group"))
        }
        // A failover must not take the group away again.
        _ => {
            ReplicaQuorum::new(None)
                .confirm(connection, WriteEffect::Changed)
                .await
        }
    }
}

async fn has_group(
    connection: &RedisConnection,
    group: &str,
    stream: &str,
) -> Result<bool, ConnectorError> {
    let mut command = cmd("XINFO");
    command.arg("GROUPS").arg(stream);
    let reply = connection
        .try_query(command, "looking up the consumer group")
        .await?;
    Ok(GroupProgress::find(reply, group)?.is_some())
}

/// Returns an ID that distinguishes this session from earlier ones.
fn new_session_id() -> u64 {
    let elapsed = SystemTime::now().duration_since(UNIX_EPOCH);
    elapsed.map_or(0, |elapsed| elapsed.as_nanos() as u64)
}
