//! Preflight checks of the `nats` sink.

use async_nats::jetstream::stream::{Info, StorageType};
use hermod_sdk::{ConnectorError, ErrorKind, FindingSeverity, PreflightFinding};

use super::NatsOptions;
use crate::nats::{
    client::{NatsConnection, find_stream_name},
    error,
    preflight::check_storage,
    subject::NatsSubjectRoute,
};

/// Returns the findings for the stream that the sink writes to.
pub(crate) async fn check_sink(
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
        let Some(name) = find_stream_name(&context, subject).await? else {
            let text = format!("no stream is bound to subject `{subject}`");
            let hint = format!("nats stream add --subjects \"{subject}\"");
            return Ok(vec![
                PreflightFinding::new(FindingSeverity::Fault, text).with_remedy(hint),
            ]);
        };
        let stream = context.get_stream(&name).await;
        let stream = stream.map_err(|error| error::stream_error(&name, &error))?;
        Ok(check_sink_stream(stream.cached_info()))
    };
    match connection.run(lookup).await {
        // A publish-only user is a valid setup.
        Err(error) if error.kind() == ErrorKind::ACTION_REQUIRED => {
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
        let hint = "set `sync_interval: always` in `jetstream {}`, or use three replicas";
        findings.push(PreflightFinding::new(FindingSeverity::Note, text).with_remedy(hint));
    }
    findings
}
