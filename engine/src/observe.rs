//! What a running workflow reports: status, metrics, step and edge counters, spans and live taps.

pub(crate) mod activity;
pub(crate) mod counters;
pub(crate) mod fault;
pub(crate) mod flow;
pub(crate) mod lag;
pub(crate) mod metrics;
pub(crate) mod operators;
pub(crate) mod run_series;
pub(crate) mod spans;
pub(crate) mod status;
pub(crate) mod tap;
