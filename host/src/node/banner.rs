//! The startup banner: the node's URL, and a ready-to-paste `curl` command for each webhook.

use std::{
    collections::BTreeMap,
    net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr},
    path::Path,
};

use hermod_api::ErrorCode;
use hermod_engine::WorkflowPlan;
use hermod_sdk::{PushProtocol, SourceOpener};

use super::NodeEndpoints;
use crate::{console::output, error::CommandError};

/// The contents of the banner, printed once the address is known.
pub struct StartupBanner {
    /// Whether a workflow writes data to standard output, which the banner must then avoid.
    stdout_is_data: bool,
    /// Webhook paths, and whether each requires a signature.
    webhooks: BTreeMap<String, bool>,
    /// Whether there is any push source.
    has_push: bool,
    has_grpc: bool,
}

impl StartupBanner {
    pub fn new(plans: &[&WorkflowPlan]) -> Self {
        let stdout_is_data = plans
            .iter()
            .flat_map(|plan| &plan.sinks)
            .any(|sink| sink.kind == "stdout");
        let mut webhooks = BTreeMap::new();
        let (mut has_push, mut has_grpc) = (false, false);
        let active = plans.iter().filter(|plan| plan.active);
        for source in active.flat_map(|plan| plan.pushed()) {
            if let SourceOpener::Push {
                open,
                warning,
                protocol,
            } = source
            {
                has_push = true;
                has_grpc |= protocol == PushProtocol::Grpc;
                if protocol == PushProtocol::Webhook
                    && let Ok(source) = open()
                {
                    webhooks.insert(source.path().to_owned(), warning.is_none());
                }
            }
        }
        Self {
            stdout_is_data,
            webhooks,
            has_push,
            has_grpc,
        }
    }

    pub fn print(&self, endpoints: &NodeEndpoints, directory: &Path) {
        if !self.has_push {
            return;
        }
        self.line(&format!(
            "listening on {} (data directory: {})",
            endpoints.base_url,
            directory.display()
        ));
        if let Some(address) = endpoints.grpc.filter(|_| self.has_grpc) {
            self.line(&format!("gRPC sources listen on {address}"));
        }
        for (path, is_signed) in &self.webhooks {
            self.line(&Self::curl(&endpoints.ingress_url, path, *is_signed));
        }
    }

    fn curl(base: &str, path: &str, is_signed: bool) -> String {
        let url = format!("{base}/api/webhooks/{}", encode(path));
        let body = r#"{"id":1,"item":"book"}"#;
        if is_signed {
            // The secret is never printed (I10).
            return format!(
                "BODY='{body}'; curl -i '{url}' -H \"X-Hub-Signature-256: sha256=$(printf %s \"$BODY\" | \
                 openssl dgst -sha256 -hmac \"$SECRET\" | sed 's/.*= //')\" -d \"$BODY\""
            );
        }
        format!("curl -i '{url}' -H 'Content-Type: application/json' -d '{body}'")
    }

    fn line(&self, text: &str) {
        if self.stdout_is_data {
            output::error_line(text);
        } else {
            output::line(text);
        }
    }
}

/// Replaces a wildcard address with one that a local client can connect to.
pub(super) fn reachable(address: SocketAddr) -> SocketAddr {
    let ip = match address.ip() {
        IpAddr::V4(ip) if ip.is_unspecified() => Ipv4Addr::LOCALHOST.into(),
        IpAddr::V6(ip) if ip.is_unspecified() => Ipv6Addr::LOCALHOST.into(),
        ip => ip,
    };
    SocketAddr::new(ip, address.port())
}

/// Percent-encodes characters that are invalid in a path or would break the shell quoting of the
/// URL.
fn encode(path: &str) -> String {
    let mut text = String::new();
    for byte in path.bytes() {
        if byte.is_ascii_alphanumeric() || b"-._~/".contains(&byte) {
            text.push(char::from(byte));
        } else {
            text += &format!("%{byte:02X}");
        }
    }
    text
}

/// Rejects workflows that use the same push path.
pub fn ensure_unique_paths(plans: &[&WorkflowPlan]) -> Result<(), CommandError> {
    let mut owners = BTreeMap::new();
    let active = plans.iter().filter(|plan| plan.active);
    let sources = active.flat_map(|plan| plan.pushed().into_iter().map(move |one| (plan, one)));
    for (plan, source) in sources {
        let SourceOpener::Push { protocol, open, .. } = source else {
            continue;
        };
        // A source that cannot be opened is reported when its workflow starts.
        let Ok(source) = open() else { continue };
        let path = source.path().to_owned();
        if let Some(other_workflow) = owners.insert((protocol, path.clone()), plan.id.clone()) {
            let message = format!(
                "workflows `{other_workflow}` and `{}` both use the path `{path}`",
                plan.id
            );
            return Err(CommandError::new(ErrorCode::PathTaken, message));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn printed_commands_are_ready_to_paste() {
        let line = StartupBanner::curl("http://127.0.0.1:1", "it's/ü", false);
        assert!(
            line.starts_with("curl -i 'http://127.0.0.1:1/api/webhooks/it%27s/%C3%BC'"),
            "{line}"
        );
        assert!(StartupBanner::curl("http://x", "s", true).contains("$SECRET"));
        assert_eq!(
            reachable("0.0.0.0:80".parse().unwrap()).to_string(),
            "127.0.0.1:80"
        );
        assert_eq!(
            reachable("[::]:80".parse().unwrap()).to_string(),
            "[::1]:80"
        );
    }
}
