//! Buffer groups and the metadata store on simulated disks, a simulated network and a simulated
//! clock.
#![allow(clippy::unwrap_used, reason = "test setup may panic on failure")]

mod catch_up;
mod disks;
mod durability;
mod healing;
mod large_writes;
mod membership;
mod repair;
mod restored_disks;
mod sessions;
mod sim;
mod slow_store;
mod slowness;
mod sweep;
