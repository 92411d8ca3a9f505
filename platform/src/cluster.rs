//! Communication between nodes: heartbeats, membership and compatibility levels, requests to peers,
//! forwarded pushes and subscriptions, and the gateway and metrics of remote workers.

pub(crate) mod buffer_groups;
pub(crate) mod buffer_migration;
pub(crate) mod checkpoint;
pub(crate) mod dead_letter_holders;
pub(crate) mod disk_reports;
pub(crate) mod fitness_monitor;
pub(crate) mod heartbeat;
pub(crate) mod key_transfer;
pub(crate) mod level_reports;
pub(crate) mod link_probes;
pub(crate) mod members;
pub(crate) mod nodes;
pub(crate) mod peers;
pub(crate) mod push;
pub(crate) mod remote_metrics;
pub(crate) mod removal;
pub(crate) mod rpc;
pub(crate) mod status;
pub(crate) mod subscriptions;
pub(crate) mod tombstones;
pub(crate) mod unreplicated;
pub(crate) mod worker_gateway;
