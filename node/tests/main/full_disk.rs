use std::{
    collections::BTreeSet,
    fs,
    path::{Path, PathBuf},
    process::Command,
};

use crate::{
    documents::{directory_with, lock_sink_file, missing, webhook_to_file},
    http::{TestHttpClient, get},
    process::{NodeProcess, wait_for},
};

/// A dedicated tmpfs, unmounted on drop.
pub(crate) struct TmpfsMount(PathBuf);

impl TmpfsMount {
    /// Mounts a tmpfs of the given size. Returns `None` if the current user is not permitted to
    /// mount.
    pub(crate) fn new(path: &Path, size: &str) -> Option<Self> {
        fs::create_dir(path).unwrap();
        let options = format!("size={size},mode=0700");
        let mounted = Command::new("mount")
            .args(["-t", "tmpfs", "-o", &options, "hermod-test"])
            .arg(path)
            .output();
        mounted
            .is_ok_and(|output| output.status.success())
            .then(|| Self(path.to_owned()))
    }
}

impl Drop for TmpfsMount {
    fn drop(&mut self) {
        drop(Command::new("umount").arg("-l").arg(&self.0).status());
    }
}

/// Posts until the log is full and returns the acknowledged bodies.
pub(crate) fn fill_log(node: &NodeProcess, round: &str) -> BTreeSet<String> {
    let mut acknowledged = BTreeSet::new();
    let padding = "x".repeat(50_000);
    let mut client = TestHttpClient::connect(node.address).unwrap();
    for number in 0..2000 {
        let body = format!("{round}-{number}-{padding}");
        let response = client.post("in", "", body.as_bytes()).unwrap();
        if response.status != 200 {
            assert_eq!(
                (response.status, response.code().as_str()),
                (503, "HMD-0107")
            );
            assert!(response.header("retry-after").is_some());
            return acknowledged;
        }
        acknowledged.insert(body);
    }
    panic!("the log accepted 100 MB without filling up");
}

fn post_until_accepted(node: &NodeProcess, body: &str) {
    wait_for("free space", || {
        let mut client = TestHttpClient::connect(node.address).ok()?;
        let response = client.post("in", "", body.as_bytes()).ok()?;
        match response.status {
            200 => Some(()),
            503 => None,
            other => panic!("{other}: {response:?}"),
        }
    });
}

#[test]
fn i8_full_disk_applies_backpressure_and_recovers() {
    let directory = directory_with(&webhook_to_file());
    let out = directory.path().join("out.ndjson");
    let data = directory.path().join("disk");
    let Some(_mount) = TmpfsMount::new(&data, "48m") else {
        println!("skipped: this user cannot mount; the quota test covers the same code path");
        return;
    };
    let ballast = data.join("ballast");
    fs::write(&ballast, vec![1; 12 << 20]).unwrap();
    let lock = lock_sink_file(&out);
    let node = NodeProcess::start(directory.path(), &["run", "w.json", "--data-dir", "disk"]);
    let mut acknowledged = fill_log(&node, "first");
    assert!(!acknowledged.is_empty());
    // I8: a full disk is not fatal, so the node stays ready.
    let ready = get(node.address, "/readyz");
    assert_eq!(ready.status, 200, "{ready:?}");

    // Space is freed externally.
    fs::remove_file(&ballast).unwrap();
    post_until_accepted(&node, "in between");
    acknowledged.insert("in between".to_owned());
    acknowledged.extend(fill_log(&node, "second"));

    // The node frees space itself once the sink recovers.
    drop(lock);
    post_until_accepted(&node, "at last");
    acknowledged.insert("at last".to_owned());
    node.stop();
    assert_eq!(missing(&out, &acknowledged), Vec::<String>::new());
}

#[test]
#[ignore = "long: writes 400 MiB twice; the small quotas cover the same behavior"]
fn i8_full_quota_applies_backpressure_and_recovers() {
    assert_recovers_from_full_quota("400MiB", 1 << 20);
}

/// Uses quotas no larger than the usual segment size.
#[test]
#[ignore = "long: a rarer case"]
fn i8_recovers_from_full_small_quota() {
    assert_recovers_from_full_quota("64MiB", 900_000);
    assert_recovers_from_full_quota("20MiB", 900_000);
}

fn assert_recovers_from_full_quota(quota: &str, body_bytes: usize) {
    let mut document = webhook_to_file();
    document["workflow"]["name"] = "quota".into();
    let directory = directory_with(&document);
    let out = directory.path().join("out.ndjson");
    let lock = lock_sink_file(&out);
    let arguments = ["run", "w.json", "--data-quota", quota];
    let node = NodeProcess::start(directory.path(), &arguments);
    let mut client = TestHttpClient::connect(node.address).unwrap();
    let body = vec![b'x'; body_bytes];
    let mut accepted = 0;
    let rejected = loop {
        let response = client.post("in", "", &body).unwrap();
        if response.status != 200 {
            break response;
        }
        accepted += 1;
        assert!(accepted < 500, "the quota was never reached");
    };
    assert_eq!(
        (rejected.status, rejected.code().as_str()),
        (503, "HMD-0107")
    );
    assert!(rejected.header("retry-after").is_some());
    drop(client);
    drop(lock);
    post_until_accepted(&node, "at last");
    node.stop();
    let lines = crate::documents::lines(&out);
    assert_eq!(lines.len(), accepted + 1);
    assert_eq!(lines.last().map(String::as_str), Some("at last"));
}
