//! What operators rely on when things go wrong: signals, blocked logs, full disks, restores, a lost quorum.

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
    process::{Node, wait_for},
};

/// Starts a standalone node on the data directory `data`, or the one that `more` names.
fn standalone(directory: &Path, more: &[&str]) -> Node {
    let arguments = [&["--mode=standalone", "--grpc-port=off"], more].concat();
    Node::start(directory, &arguments)
}

/// Posts to a webhook until it answers 200.
fn post_until_accepted(address: SocketAddr, path: &str, body: &str) {
    wait_for("the webhook accepts a message", || {
        (post(address, path, body.as_bytes()) == 200).then_some(())
    });
}
