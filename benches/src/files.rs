//! File-to-file NDJSON throughput of `hermod run`, timed from process start to exit.
//!
//! | workload | row size |
//! |---|---|
//! | `short` | 100 bytes |
//! | `long` | 1 KiB |
//!
//! The reference is a plain copy with a final fsync. `jq -c .` reads and writes the same rows
//! without syncing. The benchmark fails unless Hermod's output equals the input.

use std::{
    fs::{self, File},
    io::{BufReader, BufWriter, Read as _, Write as _},
    path::Path,
    process::{Command, Stdio},
    time::Instant,
};

use anyhow::{Context as _, ensure};
use serde_json::json;

use crate::{
    binary,
    case::BenchCase,
    options::BenchOptions,
    report::{BenchReport, print_line},
};

/// Name of the reference subject.
const COPY: &str = "copy";

/// Buffer size of the reference copy.
const COPY_BYTES: usize = 1 << 20;

/// Each workload's name and row size in bytes, including the newline.
const WORKLOADS: [(&str, usize); 2] = [("short", 100), ("long", 1024)];

/// Runs both workloads.
pub(crate) fn run(options: &BenchOptions, report: &mut BenchReport) -> anyhow::Result<()> {
    let binary = binary::find()?;
    for (workload, row_bytes) in WORKLOADS {
        if !options.is_selected(workload) {
            continue;
        }
        let rows = options.pick(100 << 20, 400 << 20) / row_bytes;
        let dir = report.fresh_dir()?;
        let input = dir.path().join("in.ndjson");
        write_rows(&input, (rows, row_bytes))?;
        let mut case = BenchCase::new(workload, "rows/s", COPY);
        let mut with_jq = true;
        for _ in 0..options.runs {
            let rate = |started: Instant| rows as f64 / started.elapsed().as_secs_f64();
            let output = dir.path().join("out.ndjson");
            let started = Instant::now();
            copy(&input, &output)?;
            case.sample(COPY, rate(started));
            if with_jq {
                let started = Instant::now();
                with_jq = jq(&input, &output)?;
                if with_jq {
                    case.sample("jq", rate(started));
                }
            }
            fs::remove_file(&output)?;
            let work_dir = report.fresh_dir()?;
            let started = Instant::now();
            hermod(&binary, work_dir.path(), (&input, &output))?;
            case.sample("hermod", rate(started));
            ensure!(
                files_equal(&input, &output)?,
                "the output differs from the input"
            );
            fs::remove_file(&output)?;
        }
        report.add(&case)?;
    }
    Ok(())
}

/// Writes `rows` distinct rows.
fn write_rows(file: &Path, (rows, row_bytes): (usize, usize)) -> anyhow::Result<()> {
    let mut out = BufWriter::new(File::create(file)?);
    for n in 0..rows {
        let mut row = format!(r#"{{"id":{n},"customer":"customer-{}","note":""#, n % 1000);
        let letters = (b'a'..=b'z').cycle().skip(n % 26).map(char::from);
        row.extend(letters.take(row_bytes - 3 - row.len()));
        writeln!(out, "{row}\"}}")?;
    }
    let file = out.into_inner()?;
    Ok(file.sync_all()?)
}

fn copy(input: &Path, output: &Path) -> anyhow::Result<()> {
    let (mut reader, mut writer) = (File::open(input)?, File::create(output)?);
    let mut buffer = vec![0; COPY_BYTES];
    loop {
        let count = reader.read(&mut buffer)?;
        if count == 0 {
            return Ok(writer.sync_all()?);
        }
        writer.write_all(&buffer[..count])?;
    }
}

/// Runs `jq` on the input. Returns `false` if it is not installed.
fn jq(input: &Path, output: &Path) -> anyhow::Result<bool> {
    let mut command = Command::new("jq");
    command.args(["-c", "."]).stdin(File::open(input)?);
    match command.stdout(File::create(output)?).status() {
        Ok(status) => {
            ensure!(status.success(), "`jq` failed with {status}");
            Ok(true)
        }
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => {
            print_line("jq is not installed; skipping it")?;
            Ok(false)
        }
        Err(error) => Err(error.into()),
    }
}

fn hermod(binary: &Path, dir: &Path, (input, output): (&Path, &Path)) -> anyhow::Result<()> {
    let (input, output) = (input.canonicalize()?, std::path::absolute(output)?);
    let workflow = dir.join("copy.json");
    let bundle = json!({
        "workflow": {
            "id": "copy", "name": "copy",
            "nodes": [
                {"id": "in", "type": "source", "ref_id": "from"},
                {"id": "out", "type": "sink", "ref_id": "to"},
            ],
            "edges": [{"id": "e", "source_id": "in", "target_id": "out"}],
        },
        "sources": [{"id": "from", "type": "file", "config": {"local_path": input, "mode": "once"}}],
        "sinks": [{"id": "to", "type": "file", "config": {"filename": output}}],
    });
    fs::write(&workflow, bundle.to_string())?;
    let log = dir.join("log");
    let status = Command::new(binary)
        .arg("run")
        .arg(&workflow)
        .args(["--port", "0", "--data-dir"])
        .arg(dir.join("data"))
        .stdout(Stdio::null())
        .stderr(File::create(&log)?)
        .status()
        .context("cannot run the release binary")?;
    let log_text = || fs::read_to_string(&log).unwrap_or_default();
    ensure!(
        status.success(),
        "`hermod run` failed with {status}: {}",
        log_text()
    );
    Ok(())
}

fn files_equal(a: &Path, b: &Path) -> anyhow::Result<bool> {
    if fs::metadata(a)?.len() != fs::metadata(b)?.len() {
        return Ok(false);
    }
    let (mut a, mut b) = (
        BufReader::new(File::open(a)?),
        BufReader::new(File::open(b)?),
    );
    let (mut a_buffer, mut b_buffer) = (vec![0; COPY_BYTES], vec![0; COPY_BYTES]);
    loop {
        let count = a.read(&mut a_buffer)?;
        if count == 0 {
            return Ok(true);
        }
        b.read_exact(&mut b_buffer[..count])?;
        if a_buffer[..count] != b_buffer[..count] {
            return Ok(false);
        }
    }
}
