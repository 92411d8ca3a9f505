//! The dead letters on this node's disk, and the requests that other nodes and the control socket
//! can make about them.

mod cause;
mod control;
mod counts;
mod filter;
mod group;
mod list;
mod local_change;
mod queue;
mod replay_outcome;
mod request;
mod scanner;
mod slice;
mod store;

pub use cause::NodeCauseGroups;
pub use control::handle_request;
pub use group::merge_node_groups;
pub use local_change::ChangeSummary;
pub use queue::DeadLetterChange;
pub use replay_outcome::{RepeatedFailures, ReplayOutcome, ReplayProgress, SETTLE_TIMEOUT};
pub use request::{LocalDeadLetterRequest, NodeDeadLetterPage, to_json};
pub use slice::{SliceBounds, SliceOutcome, process_slice};
pub use store::LocalDeadLetters;
