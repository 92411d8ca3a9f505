//! Tests of records that crash the process. The test spawns its own binary as the crashing process.

use std::{io::Write, path::Path, process::Command};

use hermod_engine::{DeadLetterQueue, WorkflowOutcome};

use crate::kit::{
    MemorySink, MemorySource, WriteAction, engine, numbered_messages, open_log, plan, pull_source,
    sink_plan,
};

const CHILD: &str = "HERMOD_TEST_CRASHING_CHILD";
const POISON: &str = "7";

async fn deliver_or_crash() {
    let log = open_log(Path::new("log"));
    let mut options = std::fs::OpenOptions::new();
    let mut out = options.create(true).append(true).open("out").unwrap();
    let sink = MemorySink::new().with_responder(move |message| {
        if &*message.id == POISON {
            std::process::abort();
        }
        writeln!(out, "{}", message.id).unwrap();
        WriteAction::Write
    });
    let source = MemorySource::new(numbered_messages(20)).finite();
    let plan = plan("w", pull_source(&source), vec![sink_plan("out", &sink)]);
    let workflow = engine(Some(&log)).start(plan).await.unwrap();
    assert_eq!(workflow.ended().await, WorkflowOutcome::Completed);
    log.close().unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn i13_a_record_that_aborts_the_process_in_a_sink_is_quarantined_alone() {
    if std::env::var_os(CHILD).is_some() {
        return deliver_or_crash().await;
    }
    let dir = tempfile::tempdir().unwrap();
    let mut child = Command::new(std::env::current_exe().unwrap());
    child.arg("i13_a_record_that_aborts_the_process_in_a_sink_is_quarantined_alone");
    child.env(CHILD, "1").current_dir(dir.path());
    let crashes = (0..12).position(|_| child.output().unwrap().status.success());
    assert!(crashes.is_some_and(|crashes| crashes >= 4), "{crashes:?}");

    let output = std::fs::read_to_string(dir.path().join("out")).unwrap();
    for id in (0..20).map(|id| id.to_string()) {
        assert_eq!(output.lines().any(|line| line == id), id != POISON, "{id}");
    }
    let log = open_log(&dir.path().join("log"));
    let dead_letters = DeadLetterQueue::open(&log, "w")
        .unwrap()
        .list(0, 10)
        .unwrap();
    let dead_letters = dead_letters
        .iter()
        .map(|dead_letter| (&*dead_letter.message.id, &*dead_letter.kind));
    assert_eq!(dead_letters.collect::<Vec<_>>(), [(POISON, "quarantined")]);
    assert!(!dir.path().join("log/crash-guard").exists());
}
