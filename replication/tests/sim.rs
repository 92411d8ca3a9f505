//! A cluster in one process, driven step by step from the test's thread.
//!
//! Each node has its own single-threaded runtime, so it can be paused or killed as a process can.
//! Time advances only while every runtime and every thread is idle, so a busy machine makes a test
//! slower but causes no timeout in it.
//!
//! A seed fixes the faults, the load, the thread scheduler and the nodes' random numbers. The branch
//! that `select!` polls first also depends on how many runtimes the process has created before. So a
//! test that failed among others may need another seed to fail alone.
//!
//! `HERMOD_SWEEP_SEED` also changes the seed of the directed tests.
//! `HERMOD_LOG=hermod=info` prints the nodes' logs with simulated timestamps.

mod clock;
mod cluster;
mod disk;
mod interpose;
mod model;
mod network;
mod process;
mod scheduler;
mod slowness;
mod store;

pub(crate) use clock::{millis, now, secs};
pub(crate) use cluster::{Cluster, ClusterOptions, Shutdown};
pub(crate) use interpose::{kill_after, pin_to_cpu};
pub(crate) use model::STREAM;
pub(crate) use network::{APPEND, INSTALL, LinkQuality, PROBE};
pub(crate) use slowness::Slowness;
pub(crate) use store::StoreCluster;

/// The segment size of the groups' logs, the smallest possible.
pub(crate) const SEGMENT_BYTES: u32 = 64 << 10;
