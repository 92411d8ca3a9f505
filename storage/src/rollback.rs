//! Defenses against a Raft replica whose disk was set back, shared by the metadata store and the
//! buffer groups. Raft itself assumes that a replica forgets nothing.
//!
//! - A follower that lacks entries which its leader has committed stores that commit position as
//!   its *vote floor*, and votes for no candidate with less, including itself.
//! - If it [had confirmed](has_confirmed) them, the leader [steps down](step_down), and the next
//!   one sends them again.
//! - If it has already helped to elect a leader that lacks them, the group has two histories.
//!   Replicas [compare](ReplicaHistory::conflicts_with) theirs before they exchange entries or
//!   votes, so neither overwrites the other (I6).

mod history;

use openraft::{
    LogId, Node, Raft, RaftMetrics, RaftTypeConfig, Vote,
    raft::{AppendEntriesResponse, VoteRequest},
};

pub use history::{HistoryClaim, LogHistory, ReplicaHistory};

/// No replica has this ID, so a vote for it only raises the term.
const NOBODY: u64 = 0;

/// A replica that was set back repeats one of its terms about once in this many times.
const SKIPPED_TERMS_MAX: u64 = 10_000;

/// Returns whether a follower has confirmed an entry to the leader with this vote.
pub fn has_confirmed<N: Node>(
    metrics: &RaftMetrics<u64, N>,
    vote: Vote<u64>,
    follower: u64,
    entry: Option<LogId<u64>>,
) -> bool {
    let matched = metrics
        .replication
        .as_ref()
        .and_then(|all| all.get(&follower));
    metrics.vote == vote && matched.is_some_and(|matched| entry <= *matched)
}

/// Returns a response that ends a leader's term. Within a term, openraft cannot go back behind what
/// a follower has confirmed.
pub fn step_down(leader: Vote<u64>) -> AppendEntriesResponse<u64> {
    AppendEntriesResponse::HigherVote(Vote::new(leader.leader_id.term + 1, NOBODY))
}

/// Raises the term by a random amount, and returns whether that succeeded.
///
/// A replica must do so before it campaigns, unless it has heard from a leader since it started. It
/// may have forgotten that it won the next term, and winning that again would give different
/// entries the same log IDs.
pub(crate) async fn skip_terms<C: RaftTypeConfig<NodeId = u64>>(
    raft: &Raft<C>,
    last_log: Option<LogId<u64>>,
    entropy: u64,
) -> bool {
    let term = raft.metrics().borrow().current_term + 1 + entropy % SKIPPED_TERMS_MAX;
    let response = raft
        .vote(VoteRequest::new(Vote::new(term, NOBODY), last_log))
        .await;
    response.is_ok_and(|response| response.vote_granted)
}
