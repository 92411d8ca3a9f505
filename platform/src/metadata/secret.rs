//! Reads the cluster secret, and reports the nodes that have a different one.

use std::{sync::Arc, time::Duration};

use hermod_api::{ErrorCode, platform::SecretMismatch};
use hermod_engine::TaskGroup;
use hermod_host::{config::NodeConfig, error::CommandError};
use hermod_storage::channel::NodeTlsIdentity;
use zeroize::Zeroizing;

use super::{config_error, links::LinkTable};

/// Starts a line of the secret file with a secret that peers may use during a rotation.
const ACCEPT_PREFIX: &str = "accept:";

const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// Creates this node's identity from `cluster_secret_file`.
pub(super) fn identity(config: &NodeConfig, name: &str) -> Result<NodeTlsIdentity, CommandError> {
    let Some(path) = &config.cluster_secret_file else {
        let message = "`cluster_listen` requires `cluster_secret_file`, a file with the same secret on every \
         node. Generate one with `openssl rand -hex 32`, for example";
        return Err(CommandError::new(ErrorCode::Configuration, message));
    };
    let text = hermod_sdk::read_text(path)
        .map(Zeroizing::new)
        .map_err(|error| {
            let message = format!("`cluster_secret_file` `{}`: {error}", path.display());
            CommandError::new(ErrorCode::Configuration, message)
        })?;

    let (secret, accepted) = parse(&text);
    if secret.starts_with(ACCEPT_PREFIX.as_bytes()) {
        let message =
            "`cluster_secret_file` must start with the secret in use, before any `accept:` line";
        return Err(CommandError::new(ErrorCode::Configuration, message));
    }
    if !accepted.is_empty() {
        tracing::warn!(
            "this node accepts more than one cluster secret; finish the rotation by removing \
             `{ACCEPT_PREFIX}` and its secret from `cluster_secret_file`, once no node uses that secret"
        );
    }
    NodeTlsIdentity::from_secrets(secret, &accepted, name).map_err(config_error)
}

/// Splits the file into the secret in use and the accepted ones. A line break does not end a
/// secret, because `base64` wraps long ones.
fn parse(text: &str) -> (&[u8], Vec<&[u8]>) {
    let mut secrets = Vec::new();
    let mut start = 0;
    for (at, _) in text.match_indices(ACCEPT_PREFIX) {
        let starts_line = text[..at].trim_end_matches([' ', '\t']).ends_with('\n');
        if starts_line {
            secrets.push(text[start..at].trim().as_bytes());
            start = at + ACCEPT_PREFIX.len();
        }
    }
    secrets.push(text[start..].trim().as_bytes());

    let in_use = secrets.remove(0);
    (in_use, secrets)
}

/// Tells which peers this node cannot connect to because of the cluster secret.
#[derive(Clone)]
pub(super) struct SecretMonitor {
    identity: NodeTlsIdentity,
    links: Arc<LinkTable>,
}

impl SecretMonitor {
    /// Starts logging the mismatches whenever they change.
    pub(super) fn start(
        identity: &NodeTlsIdentity,
        links: &Arc<LinkTable>,
        tasks: &TaskGroup,
    ) -> Self {
        let monitor = Self {
            identity: identity.clone(),
            links: links.clone(),
        };

        let logging = monitor.clone().log_changes();
        let stop = tasks.cancelled().clone();
        tasks.spawn("cluster secret monitor", async move {
            stop.run_until_cancelled(logging).await;
        });
        monitor
    }

    pub(super) fn mismatches(&self) -> Vec<SecretMismatch> {
        let peers = self.links.peers();
        self.identity
            .secret_mismatches()
            .into_iter()
            .map(|address| {
                let peer = peers.iter().find(|peer| peer.address == address);
                SecretMismatch::new(peer.map(|peer| peer.name.clone()), address)
            })
            .collect()
    }

    async fn log_changes(self) {
        let mut logged = None;
        loop {
            tokio::time::sleep(CHECK_INTERVAL).await;

            let current = SecretMismatch::describe(&self.mismatches());
            if current != logged
                && let Some(description) = &current
            {
                tracing::error!("{description}");
            }
            logged = current;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_prefix_may_be_indented_but_must_start_its_line() {
        assert_eq!(parse("a\n \taccept: b"), (&b"a"[..], vec![&b"b"[..]]));
        assert_eq!(parse("a accept: b"), (&b"a accept: b"[..], vec![]));
    }

    #[test]
    fn a_secret_of_several_lines_stays_one_secret_in_either_role() {
        let wrapped = &b"first\nsecond"[..];
        assert_eq!(parse(" first\nsecond\n"), (wrapped, vec![]));
        assert_eq!(
            parse("new\r\naccept: first\nsecond\n"),
            (&b"new"[..], vec![wrapped])
        );
    }
}
