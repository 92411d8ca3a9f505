//! Simulates a full disk with the kernel's file size limit, in a child process.
//!
//! Like a full disk, the limit lets a write store part of the batch before it fails.

use std::process::Command;

use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

use super::*;

const CHILD_DIR_VAR: &str = "HERMOD_TEST_FULL_DISK";

#[test]
fn write_to_full_disk_is_rolled_back_and_succeeds_once_space_is_free() {
    if let Some(work_dir) = std::env::var_os(CHILD_DIR_VAR) {
        return run_with_size_limit(Path::new(&work_dir));
    }
    let directory = tempfile::tempdir().unwrap();
    // An ignored signal stays ignored across `exec`, so writes fail instead of killing the child.
    let script = "trap '' XFSZ; ulimit -S -f 8; exec \"$0\" --exact \"$1\" --nocapture";
    let name = std::thread::current().name().unwrap().to_owned();
    let output = Command::new("bash")
        .args(["-c", script])
        .arg(std::env::current_exe().unwrap())
        .arg(name)
        .env(CHILD_DIR_VAR, directory.path())
        .output()
        .unwrap();
    let child_output =
        String::from_utf8_lossy(&output.stdout) + String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{child_output}");
    let done = directory.path().join("done");
    assert!(done.exists(), "the child test did not run: {child_output}");
}

/// The part of the test that runs in the child process, under the limit.
fn run_with_size_limit(work_dir: &Path) {
    let path = work_dir.join("out.ndjson");
    let runtime = tokio::runtime::Builder::new_multi_thread().build().unwrap();
    runtime.block_on(async {
        let mut sink = open(&config(&path)).await;
        sink.write(&batch(&["first"])).await.unwrap();
        let line = "x".repeat(3000);
        let large = batch(&[&line, &line, &line]);
        for _ in 0..3 {
            let error = sink.write(&large).await.unwrap_err();
            assert_eq!(error.kind(), ErrorKind::Unavailable);
            assert_eq!(text(&path), "first\n", "a partial batch was left behind");
        }
        sink.write(&batch(&["second"])).await.unwrap();
        let limit = getrlimit(Resource::Fsize);
        let raised = Rlimit {
            current: limit.maximum,
            maximum: limit.maximum,
        };
        setrlimit(Resource::Fsize, raised).unwrap();
        sink.write(&large).await.unwrap();
        assert_eq!(
            text(&path),
            format!("first\nsecond\n{line}\n{line}\n{line}\n")
        );
    });
    fs::write(work_dir.join("done"), "").unwrap();
}
