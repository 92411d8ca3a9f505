//! Stream discovery and preflight checks for the NATS source and sink.

use async_nats::jetstream::stream::{DiscardPolicy, Info, PersistenceMode, StorageType};
use futures_util::StreamExt as _;
use hermod_sdk::{ConnectorError, Dataset, FindingSeverity, PreflightFinding};

use super::{client::NatsConnection, config::NatsConnectionConfig, error, position};

/// Maximum number of streams listed (I9).
const MAX_STREAMS: usize = 10_000;

async fn list_streams(
    config: &NatsConnectionConfig,
    domain: Option<&str>,
) -> Result<Vec<Info>, ConnectorError> {
    let connection = NatsConnection::open(config).await?;
    let context = connection.jetstream(config, domain);
    let listing = async {
        let mut streams = context.streams();
        let mut infos = Vec::new();
        while let Some(info) = streams.next().await {
            infos.push(info.map_err(|error| error::request_error(&error))?);
            if infos.len() == MAX_STREAMS {
                break;
            }
        }
        infos.sort_by(|a: &Info, b| a.config.name.cmp(&b.config.name));
        Ok(infos)
    };
    connection.run(listing).await
}

/// Lists the streams on a server.
pub(crate) async fn discover_streams(
    config: &NatsConnectionConfig,
    domain: Option<&str>,
) -> Result<Vec<Dataset>, ConnectorError> {
    let dataset = |info: Info| {
        let mut dataset = Dataset::new("stream", "", info.config.name.clone());
        dataset.rows = Some(info.state.messages);
        dataset.bytes = Some(info.state.bytes);
        dataset.findings = check_stream(&info);
        dataset
    };
    let infos = list_streams(config, domain).await?;
    Ok(infos.into_iter().map(dataset).collect())
}

/// Lists the subjects that streams are bound to.
pub(crate) async fn discover_subjects(
    config: &NatsConnectionConfig,
    domain: Option<&str>,
) -> Result<Vec<Dataset>, ConnectorError> {
    let mut subjects = Vec::new();
    for info in list_streams(config, domain).await? {
        let name = &info.config.name;
        let stream_subjects = info.config.subjects.iter();
        subjects.extend(
            stream_subjects.map(|subject| Dataset::new("subject", name.clone(), subject.clone())),
        );
    }
    Ok(subjects)
}

pub(crate) fn check_stream(info: &Info) -> Vec<PreflightFinding> {
    let (config, mut findings) = (&info.config, Vec::new());
    let name = &config.name;
    let has_limit = !config.max_age.is_zero() || config.max_messages > 0 || config.max_bytes > 0;
    if has_limit && config.discard == DiscardPolicy::Old {
        let text = format!(
            "stream `{name}` retains {} and discards older messages, even if they have not been read",
            position::describe_retention(info)
        );
        findings.push(PreflightFinding::new(FindingSeverity::Note, text));
    }
    findings.extend(check_storage(info));
    findings
}

pub(crate) fn check_storage(info: &Info) -> Option<PreflightFinding> {
    let name = &info.config.name;
    if info.config.storage == StorageType::Memory {
        let text =
            format!("stream `{name}` uses memory storage and is lost when the server restarts");
        let hint = "recreate the stream with `--storage file`";
        return Some(PreflightFinding::new(FindingSeverity::Warning, text).with_remedy(hint));
    }
    if info.config.persist_mode == Some(PersistenceMode::Async) {
        let text = format!("stream `{name}` acknowledges messages before writing them to disk");
        let hint = format!("nats stream edit {name} --persist-mode default");
        return Some(PreflightFinding::new(FindingSeverity::Warning, text).with_remedy(hint));
    }
    None
}
