//! Preflight checks of the server's settings, plus stream discovery and sampling.

use hermod_sdk::{ConnectorError, Dataset, FindingSeverity, Message, PreflightFinding, Text};

use super::{
    client::RedisConnection,
    config::RedisServer,
    entry::{RedisEntryList, expect_array, text, unexpected_reply},
    protocol::{RedisPipeline, RespValue, cmd},
    stream_info::parse_stream_info,
    topology,
};

/// Maximum number of streams to list.
const STREAMS_MAX: usize = 1000;

/// Returns the output of `INFO`, or an empty string if the user may not run it.
async fn info(connection: &RedisConnection) -> Result<String, ConnectorError> {
    let reply = connection
        .try_query(cmd("INFO"), "reading server information")
        .await?;
    Ok(match reply {
        Ok(RespValue::Text(bytes)) => String::from_utf8_lossy(&bytes).into_owned(),
        _ => String::new(),
    })
}

fn info_field<'a>(info: &'a str, name: &str) -> Option<&'a str> {
    let mut lines = info.lines().filter_map(|line| line.split_once(':'));
    let found = lines.find(|(key, _)| *key == name);
    found.map(|(_, value)| value.trim())
}

/// Reports server settings that put streams at risk, for both sources and sinks.
pub(crate) async fn server(
    connection: &RedisConnection,
) -> Result<Vec<PreflightFinding>, ConnectorError> {
    let info = info(connection).await?;
    let mut findings = Vec::new();
    if let Some(policy) = info_field(&info, "maxmemory_policy")
        && policy.starts_with("allkeys")
    {
        let text = format!(
            "`maxmemory-policy` is `{policy}`, so the server may evict entire streams under memory pressure"
        );
        let finding = PreflightFinding::new(FindingSeverity::Warning, text);
        findings.push(finding.with_remedy("CONFIG SET maxmemory-policy noeviction"));
    }
    let version = info_field(&info, "redis_version").unwrap_or_default();
    let major = version
        .split('.')
        .next()
        .and_then(|major| major.parse().ok());
    if major.is_some_and(|major: u32| major < 7) {
        let text = format!(
            "the server runs version {version}; before 7.0, Hermod cannot detect entries that \
             are trimmed before they are read"
        );
        findings.push(PreflightFinding::new(FindingSeverity::Note, text));
    }
    Ok(findings)
}

/// Reports settings under which a crash loses acknowledged entries.
pub(crate) async fn durability(
    connection: &RedisConnection,
) -> Result<Vec<PreflightFinding>, ConnectorError> {
    let info = info(connection).await?;
    let mut command = cmd("CONFIG");
    command.arg("GET").arg("appendfsync");
    let reply = connection.try_query(command, "reading a setting").await?;
    let reply = reply.unwrap_or(RespValue::Nil);
    let fsync_policy = reply.as_array().and_then(|pair| text(pair.get(1)?));
    let risk = match (info_field(&info, "aof_enabled"), fsync_policy) {
        (Some("0"), _) => Some((
            FindingSeverity::Warning,
            "`appendonly` is `no`, so a server crash loses acknowledged entries",
            "CONFIG SET appendonly yes",
        )),
        (_, Some("everysec")) => Some((
            FindingSeverity::Note,
            "`appendfsync` is `everysec`, so a machine crash can lose the last second of writes",
            "CONFIG SET appendfsync always",
        )),
        (_, Some("no")) => Some((
            FindingSeverity::Warning,
            "`appendfsync` is `no`, so a machine crash loses writes that the operating system has not flushed",
            "CONFIG SET appendfsync always",
        )),
        _ => None,
    };
    let finding =
        risk.map(|(severity, text, hint)| PreflightFinding::new(severity, text).with_remedy(hint));
    Ok(finding.into_iter().collect())
}

async fn key_type(connection: &RedisConnection, key: &str) -> Result<String, ConnectorError> {
    let mut command = cmd("TYPE");
    command.arg(key);
    let reply = connection
        .query(command, "checking the type of a key")
        .await?;
    text(&reply).map(str::to_owned).ok_or_else(unexpected_reply)
}

/// Checks a stream that a sink writes to.
pub(crate) async fn sink_stream(
    connection: &RedisConnection,
    key: &str,
) -> Result<Vec<PreflightFinding>, ConnectorError> {
    let kind = key_type(connection, key).await?;
    if matches!(&*kind, "none" | "stream") {
        return Ok(Vec::new());
    }
    let text = format!("key `{key}` is a {kind}, not a stream");
    let finding = PreflightFinding::new(FindingSeverity::Fault, text);
    Ok(vec![finding.with_remedy("set `stream` to a different key")])
}

/// Checks a stream that a source reads from.
pub(crate) async fn source_stream(
    connection: &RedisConnection,
    key: &str,
) -> Result<Vec<PreflightFinding>, ConnectorError> {
    if key_type(connection, key).await? == "none" {
        let text = format!("stream `{key}` does not exist yet; the source will wait for it");
        return Ok(vec![PreflightFinding::new(FindingSeverity::Note, text)]);
    }
    sink_stream(connection, key).await
}

/// Lists the streams of all primaries.
pub(crate) async fn discover(server: &RedisServer) -> Result<Vec<Dataset>, ConnectorError> {
    let mut datasets = Vec::new();
    for connection in topology::connect_all(server).await? {
        datasets.extend(streams(&connection).await?);
    }
    datasets.sort_by(|a, b| a.name.cmp(&b.name));
    datasets.truncate(STREAMS_MAX);
    Ok(datasets)
}

/// Lists the streams of one server and their lengths.
async fn streams(connection: &RedisConnection) -> Result<Vec<Dataset>, ConnectorError> {
    let mut names: Vec<String> = Vec::new();
    let mut cursor = "0".to_owned();
    loop {
        let mut command = cmd("SCAN");
        command
            .arg(&cursor)
            .arg("COUNT")
            .number(1000_u64)
            .arg("TYPE")
            .arg("stream");
        let reply = expect_array(connection.query(command, "listing streams").await?)?;
        let [next_cursor, keys] =
            <[RespValue; 2]>::try_from(reply).map_err(|_| unexpected_reply())?;
        names.extend(
            expect_array(keys)?
                .iter()
                .filter_map(text)
                .map(str::to_owned),
        );
        text(&next_cursor)
            .ok_or_else(unexpected_reply)?
            .clone_into(&mut cursor);
        if cursor == "0" || names.len() >= STREAMS_MAX {
            break;
        }
    }
    names.sort_unstable();
    // `SCAN` may return a key more than once.
    names.dedup();
    names.truncate(STREAMS_MAX);
    if names.is_empty() {
        return Ok(Vec::new());
    }
    let mut commands = RedisPipeline::default();
    for name in &names {
        commands.cmd("XINFO").arg("STREAM").arg(name);
    }
    let replies = connection.pipeline(commands, "inspecting streams").await?;
    let mut datasets = Vec::new();
    for (name, reply) in names.into_iter().zip(replies) {
        // The stream may have been deleted since the scan.
        if let Some(stream_info) = parse_stream_info(reply)? {
            let mut dataset = Dataset::new("stream", "", name);
            dataset.rows = Some(stream_info.length);
            datasets.push(dataset);
        }
    }
    Ok(datasets)
}

/// Returns the newest entries of a stream.
pub(crate) async fn sample(
    connection: &RedisConnection,
    stream: &str,
    count: usize,
    payload_field: &str,
) -> Result<Vec<Message>, ConnectorError> {
    let mut command = cmd("XREVRANGE");
    command
        .arg(stream)
        .arg("+")
        .arg("-")
        .arg("COUNT")
        .number(count);
    let entry_list =
        RedisEntryList::from_reply(connection.query(command, "reading a sample").await?)?;
    let (stream, entries) = (Text::from(stream), entry_list.entries.into_iter().rev());
    Ok(entries
        .map(|entry| entry.into_message(&stream, payload_field))
        .collect())
}
