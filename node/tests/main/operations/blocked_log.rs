//! Behavior when the node's stderr and stdout are not being read.

use std::{
    io::{self, BufRead, BufReader, PipeWriter, Write},
    net::{SocketAddr, TcpStream},
    path::Path,
    process::Child,
};

use hermod_sdk::testkit::server::free_port;
use rustix::{
    fs::{OFlags, fcntl_setfl},
    process::{Pid, Signal, kill_process},
};
use serde_json::json;

use super::post_until_accepted;
use crate::{
    documents::{directory_with, lines, webhook_to_file},
    http::get,
    process::{hermod, text, wait_for},
};

/// A `hermod run` process with stdout and stderr redirected to one pipe.
struct PipedNode {
    child: Child,
    address: SocketAddr,
}

impl PipedNode {
    fn start(directory: &Path, pipe: PipeWriter) -> Self {
        let port = free_port();
        let child = hermod(directory)
            .args(["run", "w.json", "--port", &port.to_string()])
            .stdout(pipe.try_clone().unwrap())
            .stderr(pipe)
            .spawn()
            .unwrap();
        let address = SocketAddr::from(([127, 0, 0, 1], port));
        wait_for("the node listens", || TcpStream::connect(address).ok());
        Self { child, address }
    }

    fn assert_works(&self, directory: &Path) {
        for number in 0..20 {
            post_until_accepted(self.address, "in", &json!({"n": number}).to_string());
        }
        assert_eq!(get(self.address, "/livez").status, 200);
        wait_for("full delivery", || {
            (lines(&directory.join("out.ndjson")).len() == 20).then_some(())
        });
    }

    fn terminate(&self) {
        kill_process(Pid::from_child(&self.child), Signal::TERM).unwrap();
    }

    fn assert_exits_cleanly(mut self) {
        let status = wait_for("the node exits", || self.child.try_wait().unwrap());
        assert_eq!(status.code(), Some(0));
    }
}

impl Drop for PipedNode {
    fn drop(&mut self) {
        // The process may have exited already.
        drop(self.child.kill());
        drop(self.child.wait());
    }
}

/// Returns a directory with a workflow that logs every message.
fn logging_workflow() -> tempfile::TempDir {
    let mut document = webhook_to_file();
    let workflow = &mut document["workflow"];
    let step = json!({"id": "say", "type": "log", "config": {}});
    workflow["nodes"].as_array_mut().unwrap().push(step);
    workflow["edges"] = json!([
        {"id": "a", "source_id": "in", "target_id": "say"},
        {"id": "b", "source_id": "say", "target_id": "out"},
    ]);
    directory_with(&document)
}

fn fill(pipe: &mut PipeWriter) {
    fcntl_setfl(&*pipe, OFlags::NONBLOCK).unwrap();
    while pipe.write(&[b'\n'; 4096]).is_ok() {}
    fcntl_setfl(&*pipe, OFlags::empty()).unwrap();
}

#[test]
fn i13_full_pipe_does_not_block_startup_delivery_or_exit() {
    let directory = logging_workflow();
    let (_reader, mut writer) = io::pipe().unwrap();
    fill(&mut writer);
    let node = PipedNode::start(directory.path(), writer);
    node.assert_works(directory.path());
    node.terminate();
    node.assert_exits_cleanly();
}

#[test]
fn queued_lines_arrive_when_the_reader_resumes() {
    let directory = logging_workflow();
    let (reader, mut writer) = io::pipe().unwrap();
    fill(&mut writer);
    let node = PipedNode::start(directory.path(), writer);
    node.assert_works(directory.path());
    node.terminate();
    let log: Vec<_> = BufReader::new(reader).lines().map(Result::unwrap).collect();
    for expected in [r#""message":"ready""#, "no messages are pending"] {
        assert!(log.iter().any(|line| line.contains(expected)), "{expected}");
    }
    node.assert_exits_cleanly();
}

#[test]
fn i13_node_survives_closed_pipe_and_counts_dropped_lines() {
    let directory = logging_workflow();
    let (reader, writer) = io::pipe().unwrap();
    drop(reader);
    let node = PipedNode::start(directory.path(), writer);
    node.assert_works(directory.path());
    wait_for("dropped lines are counted", || {
        let metrics = text(&get(node.address, "/metrics").body);
        let mut samples = metrics.lines();
        let count =
            samples.find_map(|line| line.strip_prefix("hermod_stderr_dropped_lines_total "));
        (count.unwrap() != "0").then_some(())
    });
    node.terminate();
    node.assert_exits_cleanly();
}
