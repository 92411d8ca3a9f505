//! The engine through its public API, with sources and sinks in memory and a real log on disk.

#![allow(
    clippy::unwrap_used,
    clippy::disallowed_methods,
    reason = "helpers of tests"
)]

mod acknowledgement;
mod counts;
mod damage;
mod dead_letters;
mod delivery;
mod described;
mod formats;
mod isolation;
mod kit;
mod lanes;
mod letter_sink;
mod lookups;
mod memory;
mod model;
mod outages;
mod ownership;
mod redrive;
mod replays;
mod restart;
mod schemas;
mod shutdown;
mod terms;
mod trace;
