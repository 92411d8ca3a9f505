//! Runs the crash test against known-good and known-bad nodes, to verify that the checker detects
//! faults.

#![allow(clippy::unwrap_used, reason = "a failed setup should fail the test")]

#[path = "main/cluster.rs"]
mod cluster;
#[path = "main/fake_node.rs"]
mod fake_node;
#[path = "main/prove.rs"]
mod prove;
