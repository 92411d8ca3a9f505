//! Repeatedly kills a process while it writes to one file.

use std::{
    io::{BufRead, BufReader},
    process::{Command, Stdio},
};

use super::*;

const CYCLE_PATH_VAR: &str = "HERMOD_TEST_KILLED";
const LINES_PER_BATCH: usize = 300;

fn line(cycle: usize, number: usize) -> String {
    format!(
        "{{\"cycle\":{cycle},\"line\":{number},\"pad\":\"{}\"}}",
        "x".repeat(number % 700)
    )
}

#[test]
fn i1_confirmed_lines_survive_kills_intact() {
    if let Some(cycle_path) = std::env::var_os(CYCLE_PATH_VAR) {
        return write_until_killed(Path::new(&cycle_path));
    }
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("out.ndjson");
    let name = std::thread::current().name().unwrap().to_owned();
    let mut confirmed = Vec::new();
    for cycle in 0..8 {
        let cycle_path = directory.path().join(format!("{cycle}"));
        let mut child = Command::new(std::env::current_exe().unwrap())
            .args(["--exact", &name, "--nocapture"])
            .env(CYCLE_PATH_VAR, cycle_path)
            .stdout(Stdio::piped())
            .spawn()
            .unwrap();
        let lines = BufReader::new(child.stdout.take().unwrap()).lines();
        let reports = lines
            .map_while(Result::ok)
            .filter_map(|line| line.strip_prefix("written ")?.parse::<usize>().ok());
        // Kills the child at a different point in each cycle.
        confirmed.push(reports.take(1 + cycle * 3).last().unwrap());
        child.kill().unwrap();
        child.wait().unwrap();
    }
    let runtime = tokio::runtime::Builder::new_multi_thread().build().unwrap();
    runtime.block_on(async { open(&config(&path)).await.close().await.unwrap() });
    let written = text(&path);
    assert!(written.ends_with('\n'));
    let mut lines = written.lines();
    let mut next = lines.next();
    for (cycle, confirmed) in confirmed.into_iter().enumerate() {
        let mut number = 0;
        while next == Some(&line(cycle, number)) {
            number += 1;
            next = lines.next();
        }
        assert!(
            number >= confirmed,
            "cycle {cycle}: found {number} of {confirmed} lines"
        );
    }
    assert_eq!(next, None, "a line is partial or out of order");
}

/// The child process. Prints the number of lines that the sink has confirmed, until it is killed.
fn write_until_killed(cycle_path: &Path) {
    let path = cycle_path.with_file_name("out.ndjson");
    let cycle: usize = cycle_path
        .file_name()
        .unwrap()
        .to_str()
        .unwrap()
        .parse()
        .unwrap();
    let runtime = tokio::runtime::Builder::new_multi_thread().build().unwrap();
    runtime.block_on(async {
        let mut sink = open(&config(&path)).await;
        for number in 1.. {
            let from = (number - 1) * LINES_PER_BATCH;
            let lines: Vec<_> = (from..from + LINES_PER_BATCH)
                .map(|n| line(cycle, n))
                .collect();
            assert_eq!(
                sink.write(&batch(&lines)).await.unwrap(),
                SinkWriteResult::All
            );
            println!("written {}", number * LINES_PER_BATCH);
        }
    });
}
