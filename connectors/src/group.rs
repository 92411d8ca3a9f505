//! Sink groups, which write through other sinks: to the first healthy one (failover) or to each in
//! turn (round robin).

mod config;
mod member;
mod sink;

pub use config::{FailoverConfig, FailoverStrategy, RoundRobinConfig};
