//! Behavior that operators rely on during failures: signals, blocked log output, full disks,
//! restores and quorum loss.

mod blocked_log;
mod database_change;
mod full_disk_start;
mod grpc_ingress;
mod quorum;
mod reload;
mod remote_workers;
mod restore;

use std::{net::SocketAddr, path::Path};

use crate::{
    platform::post,
    process::{NodeProcess, wait_for},
};

/// Starts a standalone node on the data directory `data`, unless the extra arguments specify
/// another.
fn standalone(directory: &Path, extra_args: &[&str]) -> NodeProcess {
    let arguments = [&["--mode=standalone", "--grpc-port=off"], extra_args].concat();
    NodeProcess::start(directory, &arguments)
}

/// Posts to a webhook until it returns 200.
fn post_until_accepted(address: SocketAddr, path: &str, body: &str) {
    wait_for("the webhook accepts a message", || {
        (post(address, path, body.as_bytes()) == 200).then_some(())
    });
}
