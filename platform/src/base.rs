//! Definitions that the rest of the platform builds on: node IDs and identity, worker records, the
//! rules that assign workflows to workers, the nodes' fitness, the cluster's runtime, error
//! conversion and coarse durations.

pub(crate) mod assignment;
pub mod buffer_records;
pub(crate) mod cluster_runtime;
pub(crate) mod duration;
pub(crate) mod error;
pub(crate) mod fitness;
pub(crate) mod identity;
pub(crate) mod mutex;
pub(crate) mod node_id;
pub(crate) mod vacancy;
pub(crate) mod worker_record;
