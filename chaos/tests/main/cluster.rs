//! `make chaos` tests a real three-node cluster. This only checks that the harness reports runs
//! that cannot start.

use std::time::Duration;

use hermod_chaos::cluster::{
    ChaosOptions, ClusterTestOptions, Nemesis, TestedBuffer, run, run_test,
};

#[test]
fn rejects_a_wiped_disk_with_the_file_buffer() {
    let mut options = ClusterTestOptions::new("/bin/false");
    options.buffer = TestedBuffer::File;
    let error = run_test(&options).unwrap_err().to_string();
    assert!(error.contains("`wipe` discards a disk"), "{error}");
}

#[test]
fn startup_failure_gives_no_verdict_and_keeps_run_directory() {
    let dir = tempfile::tempdir().unwrap();
    let options = ChaosOptions {
        program: "/bin/false".into(),
        nemesis: Nemesis::Kill,
        rounds: 1,
        seed: Some(1),
        lease_ttl: Duration::from_secs(8),
        dir: Some(dir.path().join("run")),
    };
    let error = format!("{:#}", run(&options).unwrap_err());
    assert!(error.contains("`n1` exited unexpectedly"), "{error}");
    assert!(error.contains("seed 1"), "{error}");
    assert!(dir.path().join("run/n1/hermod.toml").exists());
}
