//! Converts errors into findings.

use hermod_sdk::{ConnectorError, FindingSeverity, PreflightFinding};

/// Converts an error and its hint into a finding.
pub fn finding(severity: FindingSeverity, error: &ConnectorError) -> PreflightFinding {
    let finding = PreflightFinding::new(severity, error.to_string());
    match error.remedy() {
        Some(hint) => finding.with_remedy(hint),
        None => finding,
    }
}
