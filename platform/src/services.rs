//! The features that a node offers on top of its workflows: provisioning from files, dead-letter
//! jobs, history, live taps, retained messages, sink controls, table status,
//! the access policy and cluster-wide
//! singleton tasks.
//!
//! [`handler`] dispatches requests to them, whether from this node or from a peer.

pub(crate) mod access_policy;
pub(crate) mod edits;
pub(crate) mod handler;
pub(crate) mod history;
pub(crate) mod jobs;
pub(crate) mod logs;
pub(crate) mod provision;
pub(crate) mod queues;
pub(crate) mod retained;
pub(crate) mod singletons;
pub(crate) mod sink_controls;
pub(crate) mod tables;
pub(crate) mod taps;
pub(crate) mod verification;
pub(crate) mod waits;
