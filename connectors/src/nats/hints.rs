//! Stream discovery and preflight checks for the NATS source and sink.

use async_nats::jetstream::stream::{DiscardPolicy, Info, PersistenceMode, StorageType};
use futures_util::StreamExt as _;
use hermod_sdk::{ConnectorError, Dataset, ErrorKind, FindingSeverity, PreflightFinding};

use super::{
    access::NatsConnectionConfig, connection::NatsConnection, error, position, sink::NatsOptions,
    source::NatsConfig, subject::NatsSubjectRoute,
};

/// Maximum number of streams listed (I9).
const MAX_STREAMS: usize = 10_000;

async fn list_streams(
    access: &NatsConnectionConfig,
    domain: Option<&str>,
) -> Result<Vec<Info>, ConnectorError> {
    let connection = NatsConnection::open(access).await?;
    let context = connection.jetstream(access, domain);
    let listing = async {
        let mut streams = context.streams();
        let mut all = Vec::new();
        while let Some(info) = streams.next().await {
            all.push(info.map_err(|error| error::request_error(&error))?);
            if all.len() == MAX_STREAMS {
                break;
            }
        }
        all.sort_by(|one: &Info, other| one.config.name.cmp(&other.config.name));
        Ok(all)
    };
    connection.run(listing).await
}

/// Lists the streams on a server.
pub(super) async fn discover_streams(
    access: &NatsConnectionConfig,
    domain: Option<&str>,
) -> Result<Vec<Dataset>, ConnectorError> {
    let dataset = |info: Info| {
        let mut dataset = Dataset::new("stream", "", info.config.name.clone());
        dataset.rows = Some(info.state.messages);
        dataset.bytes = Some(info.state.bytes);
        dataset.findings = check_stream(&info);
        dataset
    };
    let all = list_streams(access, domain).await?;
    Ok(all.into_iter().map(dataset).collect())
}

/// Lists the subjects that streams are bound to.
pub(super) async fn discover_subjects(
    access: &NatsConnectionConfig,
    domain: Option<&str>,
) -> Result<Vec<Dataset>, ConnectorError> {
    let mut subjects = Vec::new();
    for info in list_streams(access, domain).await? {
        let name = &info.config.name;
        let stream_subjects = info.config.subjects.iter();
        subjects.extend(
            stream_subjects.map(|subject| Dataset::new("subject", name.clone(), subject.clone())),
        );
    }
    Ok(subjects)
}

/// Returns the findings for a stream that the source reads.
pub(super) fn check_source(config: &NatsConfig, info: &Info) -> Vec<PreflightFinding> {
    let mut findings = check_stream(info);
    if let Some(subject) = &config.subject
        && info.state.messages == 0
        && !info
            .config
            .subjects
            .iter()
            .any(|filter| filters_overlap(filter, subject))
    {
        let text = format!(
            "stream `{}` is bound to `{}`, which does not match `{subject}`",
            info.config.name,
            info.config.subjects.join("`, `")
        );
        findings.push(PreflightFinding::new(FindingSeverity::Warning, text));
    }
    findings
}

/// Returns whether any subject can match both filters.
fn filters_overlap(one: &str, other: &str) -> bool {
    let (mut one, mut other) = (one.split('.'), other.split('.'));
    loop {
        match (one.next(), other.next()) {
            (Some(">"), Some(_)) | (Some(_), Some(">")) | (None, None) => return true,
            (Some(a), Some(b)) if a == b || a == "*" || b == "*" => {}
            _ => return false,
        }
    }
}

fn check_stream(info: &Info) -> Vec<PreflightFinding> {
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

fn check_storage(info: &Info) -> Option<PreflightFinding> {
    let name = &info.config.name;
    if info.config.storage == StorageType::Memory {
        let text =
            format!("stream `{name}` uses memory storage and is lost when the server restarts");
        let fix = "recreate the stream with `--storage file`";
        return Some(PreflightFinding::new(FindingSeverity::Warning, text).with_mend(fix));
    }
    if info.config.persist_mode == Some(PersistenceMode::Async) {
        let text = format!("stream `{name}` acknowledges messages before writing them to disk");
        let fix = format!("nats stream edit {name} --persist-mode default");
        return Some(PreflightFinding::new(FindingSeverity::Warning, text).with_mend(fix));
    }
    None
}

/// Returns the findings for the stream that the sink writes to.
pub(super) async fn check_sink(
    options: &NatsOptions,
    route: &NatsSubjectRoute,
) -> Result<Vec<PreflightFinding>, ConnectorError> {
    let Some(subject) = route.fixed() else {
        // The subjects depend on the messages, so there is nothing to check.
        return Ok(Vec::new());
    };
    let connection = NatsConnection::open(&options.access).await?;
    let context = connection.jetstream(&options.access, options.domain.as_deref());
    let lookup = async {
        use async_nats::jetstream::context::GetStreamByNameErrorKind::NotFound;

        let name = match context.stream_by_subject(subject).await {
            Ok(name) => name,
            Err(error) if error.kind() == NotFound => {
                let text = format!("no stream is bound to subject `{subject}`");
                let fix = format!("nats stream add --subjects \"{subject}\"");
                return Ok(vec![
                    PreflightFinding::new(FindingSeverity::Fault, text).with_mend(fix),
                ]);
            }
            Err(error) => return Err(error::request_error(&error)),
        };
        let stream = context.get_stream(&name).await;
        let stream = stream.map_err(|error| error::stream_error(&name, &error))?;
        Ok(check_sink_stream(stream.cached_info()))
    };
    match connection.run(lookup).await {
        // A publish-only user is a valid setup.
        Err(error) if error.kind() == ErrorKind::Auth => {
            let text = format!("not permitted to inspect the stream for subject `{subject}`");
            Ok(vec![PreflightFinding::new(FindingSeverity::Note, text)])
        }
        result => result,
    }
}

fn check_sink_stream(info: &Info) -> Vec<PreflightFinding> {
    let config = &info.config;
    let mut findings: Vec<_> = check_storage(info).into_iter().collect();
    if config.num_replicas < 2 && config.storage == StorageType::File {
        let text = format!(
            "stream `{}` has a single replica, and the server syncs to disk only every two \
             minutes by default, so a power failure may lose recent messages",
            config.name
        );
        let fix = "set `sync_interval: always` in `jetstream {}`, or use three replicas";
        findings.push(PreflightFinding::new(FindingSeverity::Note, text).with_mend(fix));
    }
    findings
}

#[cfg(test)]
mod tests {
    use super::filters_overlap;

    #[test]
    fn filters_overlap_when_a_subject_matches_both() {
        for (one, other, expected) in [
            ("a.b", "a.b", true),
            ("a.*", "a.b", true),
            ("a.>", "a.b.c", true),
            ("*.b", "a.*", true),
            ("a.>", "a", false),
            ("a.b", "a.c", false),
            ("a.*", "a.b.c", false),
        ] {
            assert_eq!(filters_overlap(one, other), expected, "{one} {other}");
            assert_eq!(filters_overlap(other, one), expected, "{other} {one}");
        }
    }
}
