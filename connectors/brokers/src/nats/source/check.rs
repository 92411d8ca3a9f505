//! Preflight checks of the `nats` source.

use async_nats::jetstream::stream::Info;
use hermod_sdk::{FindingSeverity, PreflightFinding};

use super::NatsConfig;
use crate::nats::preflight::check_stream;

/// Returns the findings for a stream that the source reads.
pub(crate) fn check_source(config: &NatsConfig, info: &Info) -> Vec<PreflightFinding> {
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
fn filters_overlap(left: &str, right: &str) -> bool {
    let (mut left, mut right) = (left.split('.'), right.split('.'));
    loop {
        match (left.next(), right.next()) {
            (Some(">"), Some(_)) | (Some(_), Some(">")) | (None, None) => return true,
            (Some(a), Some(b)) if a == b || a == "*" || b == "*" => {}
            _ => return false,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::filters_overlap;

    #[test]
    fn filters_overlap_when_a_subject_matches_both() {
        for (left, right, expected) in [
            ("a.b", "a.b", true),
            ("a.*", "a.b", true),
            ("a.>", "a.b.c", true),
            ("*.b", "a.*", true),
            ("a.>", "a", false),
            ("a.b", "a.c", false),
            ("a.*", "a.b.c", false),
        ] {
            assert_eq!(filters_overlap(left, right), expected, "{left} {right}");
            assert_eq!(filters_overlap(right, left), expected, "{right} {left}");
        }
    }
}
