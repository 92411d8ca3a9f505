//! What a user gets who changes no setting of the latest edition.

use serde::Serialize;

use super::{
    FaultKind, OPERATION_TIMEOUT, TestedBuffer, deployment::ChaosCluster, node::ChaosNode,
    pulled::PulledDeadLetters, unretried::UnretriedSender,
};

/// The first edition whose defaults replicate every workflow.
const EDITION: u64 = 3;

/// What became of the workflows with default settings.
#[derive(Clone, Copy, Debug, Serialize)]
#[non_exhaustive]
pub struct DefaultsReport {
    /// Dead letters of the source that pulls.
    pub dead_letters: u64,
    /// The most of them that were missing after any round.
    pub lost_dead_letters: u64,
    /// Requests during planned restarts, through a load balancer that never retries.
    pub unretried_requests: u64,
    /// Those that got no 200.
    pub failed_unretried_requests: u64,
}

impl DefaultsReport {
    /// Returns the names of the fields that should be 0 and are not.
    pub(super) fn violations(self) -> impl Iterator<Item = &'static str> {
        [
            ("lost_dead_letters", self.lost_dead_letters),
            ("failed_unretried_requests", self.failed_unretried_requests),
        ]
        .into_iter()
        .filter_map(|(name, count)| (count > 0).then_some(name))
    }
}

/// The workflows with default settings, and their checks.
pub(super) struct DefaultsLoad {
    pulled: PulledDeadLetters,
    lost_dead_letters: u64,
    sender: UnretriedSender,
}

impl DefaultsLoad {
    /// Returns `None` for a run with the file buffer, or of a release that lacks the edition.
    pub(super) fn start(cluster: &mut ChaosCluster) -> anyhow::Result<Option<Self>> {
        let mut client = cluster.node_client(0).with_timeout(OPERATION_TIMEOUT);
        let edition = client.get("/api/version")?["edition"].as_u64();
        if cluster.buffer != TestedBuffer::Cluster || edition < Some(EDITION) {
            return Ok(None);
        }

        let addresses: Vec<_> = cluster.nodes.iter().map(ChaosNode::address).collect();
        let mut load = Self {
            sender: UnretriedSender::start(&mut client, &addresses)?,
            pulled: PulledDeadLetters::start(&mut client)?,
            lost_dead_letters: 0,
        };
        load.check(cluster)?;
        Ok(Some(load))
    }

    /// Runs `inject`, with requests that are not retried if the fault is a planned restart.
    pub(super) fn during(
        &mut self,
        fault: FaultKind,
        inject: impl FnOnce() -> anyhow::Result<()>,
    ) -> anyhow::Result<()> {
        if fault == FaultKind::RollingRestart {
            self.sender.send_during(inject)
        } else {
            inject()
        }
    }

    /// Looks for lost dead letters, while all nodes are up.
    pub(super) fn check(&mut self, cluster: &mut ChaosCluster) -> anyhow::Result<()> {
        self.lost_dead_letters = self.lost_dead_letters.max(self.pulled.check(cluster)?);
        Ok(())
    }

    pub(super) fn report(&self) -> DefaultsReport {
        DefaultsReport {
            dead_letters: self.pulled.count(),
            lost_dead_letters: self.lost_dead_letters,
            unretried_requests: self.sender.sent,
            failed_unretried_requests: self.sender.failed,
        }
    }
}
