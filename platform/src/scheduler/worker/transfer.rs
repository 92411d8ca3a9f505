//! Sends the dead letters and idempotency keys that workflows have left on this node to where they
//! are now needed.
//!
//! A former owner may be down when a workflow moves, so each one sends its own, when it can.

use std::{
    collections::{BTreeSet, HashMap},
    sync::Arc,
    time::Duration,
};

use hermod_engine::{DeadLetterChunk, MigrationError};
use hermod_storage::ReadConsistency;
use tokio::time::{Instant, sleep};
use tokio_util::sync::CancellationToken;

use crate::{
    cluster::{
        buffer_migration, key_transfer,
        peers::{self, PeerNode},
        rpc::buffer::BufferMigrationRequest,
        tombstones,
    },
    cluster_buffer::placement,
    context::PlatformContext,
    documents::compatibility::CLUSTER_BUFFER,
    scheduler::handover,
};

const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// How long a transfer may keep failing before that is logged, and retried less often.
const WARNING_DELAY: Duration = Duration::from_secs(30);
const SLOW_RETRY_DELAY: Duration = Duration::from_secs(10);

/// What a workflow has left on this node.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
enum Leftover {
    DeadLetters,
    Keys,
}

impl Leftover {
    fn name(self) -> &'static str {
        match self {
            Self::DeadLetters => "dead letters",
            Self::Keys => "idempotency keys",
        }
    }
}

/// A transfer that keeps failing.
struct FailingTransfer {
    since: Instant,
    /// Set once the failure has been logged.
    retry_at: Option<Instant>,
}

/// Runs until `stop` is canceled.
pub(super) async fn run(context: Arc<PlatformContext>, stop: CancellationToken) {
    let transfers = async {
        let mut failing = HashMap::new();
        loop {
            sleep(CHECK_INTERVAL).await;
            transfer_all(&context, &mut failing).await;
        }
    };
    let _: Option<()> = stop.run_until_cancelled(transfers).await;
}

async fn transfer_all(
    context: &PlatformContext,
    failing: &mut HashMap<(Leftover, String), FailingTransfer>,
) {
    let engine = &context.engine;
    let dead_letters = engine.workflows_with_local_dead_letters().into_iter();
    let keys = engine.workflows_with_leftover_keys().into_iter();
    // A transfer can fail after its last dead letter has left, while the receiver still waits for
    // its end.
    let unfinished = failing.keys().filter(|it| it.0 == Leftover::DeadLetters);
    let pending: BTreeSet<_> = dead_letters
        .map(|workflow| (Leftover::DeadLetters, workflow))
        .chain(keys.map(|workflow| (Leftover::Keys, workflow)))
        .chain(unfinished.cloned())
        .collect();
    failing.retain(|transfer, _| pending.contains(transfer));
    for transfer in &pending {
        let ((leftover, workflow), now) = (transfer, Instant::now());
        let retry_at = failing.get(transfer).and_then(|failure| failure.retry_at);
        if retry_at.is_some_and(|retry_at| now < retry_at) {
            continue;
        }
        let result = match leftover {
            Leftover::DeadLetters => send_dead_letters(context, workflow).await,
            Leftover::Keys => send_keys(context, workflow).await,
        };
        let Err(error) = result else {
            failing.remove(transfer);
            continue;
        };
        let failure = failing.entry(transfer.clone()).or_insert(FailingTransfer {
            since: now,
            retry_at: None,
        });
        if now - failure.since >= WARNING_DELAY
            && failure.retry_at.replace(now + SLOW_RETRY_DELAY).is_none()
        {
            let what = leftover.name();
            tracing::warn!(workflow, %error, "cannot move this node's {what} to the workflow's owner; retrying");
        }
    }
}

async fn send_keys(context: &PlatformContext, workflow: &str) -> Result<(), MigrationError> {
    let owner = context.owner_node(workflow).await;
    match owner.filter(|_| context.compatibility.all_support(CLUSTER_BUFFER)) {
        Some(owner) => key_transfer::send(context, workflow, owner).await,
        None => Ok(()),
    }
}

/// Sends dead letters to the cluster buffer, or to the next owner if that waits for them.
async fn send_dead_letters(
    context: &PlatformContext,
    workflow: &str,
) -> Result<(), MigrationError> {
    let unknown = |error: &dyn ToString| MigrationError::Source(error.to_string());
    let is_placed = placement::is_placed(context.registry(), workflow).await;
    let is_replicated = is_placed.map_err(|error| unknown(&error))?;
    let mut receiver = DeadLetterReceiver {
        context,
        workflow,
        is_replicated,
        peer: None,
    };
    if is_replicated {
        // Finding the leader first avoids locking the queue while a migration is still copying it.
        receiver.find_leader().await?;
    } else {
        let successor = handover::dead_letter_successor(context, workflow).await;
        let Some(successor) = successor.map_err(|error| unknown(&error))? else {
            return Ok(());
        };
        let peer = peers::find(context, successor).await;
        receiver.peer = Some(peer.ok_or_else(|| unknown(&"the next owner is unreachable"))?);
    }
    tombstones::apply(context, workflow, ReadConsistency::Latest)
        .await
        .map_err(|error| unknown(&error))?;
    let (engine, node) = (&context.engine, context.owner.node);
    let sent = engine.hand_over_dead_letters(workflow, node, |chunk| receiver.adopt(chunk));
    sent.await?;
    let finish = BufferMigrationRequest::FinishAdoption {
        workflow: workflow.to_owned(),
        is_replicated,
    };
    receiver.call(finish).await?;
    let destination = if is_replicated {
        "the cluster buffer"
    } else {
        "the next owner"
    };
    tracing::info!(workflow, "moved this node's dead letters to {destination}");
    Ok(())
}

/// The node that takes a workflow's dead letters.
struct DeadLetterReceiver<'a> {
    context: &'a PlatformContext,
    workflow: &'a str,
    is_replicated: bool,
    /// `None` if it is this node.
    peer: Option<PeerNode>,
}

impl DeadLetterReceiver<'_> {
    async fn find_leader(&mut self) -> Result<(), MigrationError> {
        let peers = peers::all(self.context).await;
        for peer in [None].into_iter().chain(peers.into_iter().map(Some)) {
            self.peer = peer;
            let nothing = DeadLetterChunk {
                id: Default::default(),
                records: Vec::new(),
            };
            if self.adopt(nothing).await.is_ok() {
                return Ok(());
            }
        }
        Err(no_leader())
    }

    async fn adopt(&self, chunk: DeadLetterChunk) -> Result<(), MigrationError> {
        let request = BufferMigrationRequest::AdoptDeadLetters {
            workflow: self.workflow.to_owned(),
            is_replicated: self.is_replicated,
            id: chunk.id,
            records: buffer_migration::encode_records(&chunk.records),
        };
        self.call(request).await
    }

    async fn call(&self, request: BufferMigrationRequest) -> Result<(), MigrationError> {
        match buffer_migration::call(self.context, self.peer.as_ref(), request).await {
            Ok(true) => Ok(()),
            Ok(false) => Err(no_leader()),
            Err(error) => Err(MigrationError::Source(error.message)),
        }
    }
}

fn no_leader() -> MigrationError {
    MigrationError::Source("no leader of its buffer group has its data".to_owned())
}
