//! Connection tests: checks that the system a source or sink points to is reachable.

use std::time::{Duration, Instant};

use hermod_api::platform::{self, ConnectorDirection, extended::ExtendedConnectionTestResult};
use hermod_sdk::{ConnectorError, ErrorKind, FindingSeverity, PreflightFinding, SourceOpener};
use serde_json::Value;

use super::catalog::{self, ProbeTarget};

/// Timeout of one test.
const PROBE_TIMEOUT: Duration = Duration::from_secs(10);

/// Returns the result for a test that could not run because the configuration is invalid.
pub(crate) fn invalid_config(problem: String) -> ExtendedConnectionTestResult {
    ExtendedConnectionTestResult::from(platform::ConnectionTestResult {
        ok: false,
        step: "configuration".to_owned(),
        message: Some(problem),
        took_ms: 0,
    })
}

/// Tests a source or sink. `members` are the sinks that it writes through.
pub(crate) async fn probe(
    direction: ConnectorDirection,
    document: &Value,
    members: &[Value],
) -> ExtendedConnectionTestResult {
    let started = Instant::now();
    let result = |ok: bool, step: &str, message: Option<String>| {
        ExtendedConnectionTestResult::from(platform::ConnectionTestResult {
            ok,
            step: step.to_owned(),
            message,
            took_ms: started.elapsed().as_millis() as u64,
        })
    };
    let failed = |step: &str, message: String| result(false, step, Some(message));
    let probe = match catalog::configure(direction, document, members) {
        Err(problem) => return invalid_config(problem),
        Ok(ProbeTarget::Source(SourceOpener::Push { open, .. })) => {
            return match open() {
                Ok(_) => result(true, "push source; no connection to test", None),
                Err(error) => failed("configuration", error.report()),
            };
        }
        Ok(ProbeTarget::Source(SourceOpener::Pull(source))) => {
            let probe = async move {
                let connected = source.probe().await;
                check_prerequisites(connected, || source.check()).await
            };
            tokio::time::timeout(PROBE_TIMEOUT, probe).await
        }
        Ok(ProbeTarget::Sink(sink)) => {
            let probe = async move {
                let connected = sink.probe().await;
                check_prerequisites(connected, || sink.check()).await
            };
            tokio::time::timeout(PROBE_TIMEOUT, probe).await
        }
    };
    match probe {
        Ok(Ok(findings)) => {
            let is_fault = |finding: &PreflightFinding| finding.weight == FindingSeverity::Fault;
            let has_faults = findings.iter().any(is_fault);
            // If there are faults, report only those; informational findings would bury them.
            let reported = findings
                .iter()
                .filter(|found| !has_faults || is_fault(found));
            let reported: Vec<&str> = reported.map(|found| &*found.text).collect();
            let step = if has_faults {
                "prerequisites"
            } else {
                "connection"
            };
            let mut probe = result(
                !has_faults,
                step,
                (!reported.is_empty()).then(|| reported.join("\n")),
            );
            probe.more.findings = findings.into_iter().map(Into::into).collect();
            probe
        }
        Ok(Err(error)) => failed("connection", error.report()),
        Err(_) => failed(
            "connection",
            format!("timed out after {} s", PROBE_TIMEOUT.as_secs()),
        ),
    }
}

/// Runs the prerequisite check. After an authorization error, a finding that names the missing
/// permission and its fix is more useful than the error, which is returned only if the check finds
/// no fault.
async fn check_prerequisites<F>(
    connect_result: Result<(), ConnectorError>,
    check: impl FnOnce() -> F,
) -> Result<Vec<PreflightFinding>, ConnectorError>
where
    F: Future<Output = Result<Vec<PreflightFinding>, ConnectorError>>,
{
    let Err(error) = connect_result else {
        return check().await;
    };
    if error.kind() != ErrorKind::ACTION_REQUIRED {
        return Err(error);
    }
    match check().await {
        Ok(found)
            if found
                .iter()
                .any(|found| found.weight == FindingSeverity::Fault) =>
        {
            Ok(found)
        }
        _ => Err(error),
    }
}
