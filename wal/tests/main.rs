//! Tests through the public API.
#![allow(clippy::unwrap_used, reason = "a failed set-up is a failed test")]

mod basics;
mod cleaning;
mod crash;
mod damage;
mod dump;
mod durability;
mod failure;
mod flips;
mod format;
mod full_disk;
mod kill;
mod kill_sweep;
mod model;
mod packed;
mod power;
mod quota;
mod repair;
mod room;
mod snapshot;
mod torn_page;
mod uring;
