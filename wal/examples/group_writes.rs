//! Compares strategies for durably writing a group of records. In interleaved rounds, each strategy
//! writes and syncs groups to a reused, zero-filled file for a short time. Prints the median time
//! per group in µs across all rounds, the range of the per-round medians, and the ratio to the
//! first strategy in the same round (below 1 is faster).
//!
//! `cargo run --release -p hermod-wal --example group_writes [DIR] [ROUNDS] [MILLISECONDS]`
#![allow(clippy::print_stdout, reason = "this example prints a report")]

use std::error::Error;
use std::fs::OpenOptions;
use std::io;
use std::os::unix::fs::{FileExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

use hermod_wal::disk::{Disk, DiskFile, FileAccessMode, NativeDisk, UringDisk};
use rand::seq::SliceRandom;
use rustix::fs::OFlags;

const FILE_BYTES: usize = 64 << 20;
const PAGE: usize = 4096;
/// Framed size of a batch with one 1 KiB record.
const RECORD: usize = 1088;

/// Label, size in bytes and starting offset of each group shape.
const GROUPS: [(&str, usize, usize); 6] = [
    ("4 KiB", 4 << 10, 0),
    ("64 KiB", 64 << 10, 0),
    ("1 MiB", 1 << 20, 0),
    ("1 record", RECORD, RECORD),
    ("16 records", 16 * RECORD, RECORD),
    ("256 records", 256 * RECORD, RECORD),
];

/// A strategy for writing groups.
struct GroupWriteStrategy {
    name: &'static str,
    target: GroupWriteTarget,
    /// Whether each group starts on a new page. Otherwise it directly follows the previous group,
    /// whose last page is rewritten.
    page_aligned: bool,
}

enum GroupWriteTarget {
    /// A file opened the way the log opens it.
    Log(Arc<dyn DiskFile>),
    /// Direct I/O. With `true`, each write is followed by fdatasync; otherwise the file was opened
    /// with O_DSYNC.
    Direct(std::fs::File, bool),
}

impl GroupWriteStrategy {
    fn write(&self, bytes: &[u8], offset: usize) -> io::Result<()> {
        match &self.target {
            GroupWriteTarget::Log(file) => file.write_and_sync(bytes, offset as u64),
            GroupWriteTarget::Direct(file, sync) => {
                file.write_all_at(bytes, offset as u64)?;
                if *sync { file.sync_data() } else { Ok(()) }
            }
        }
    }
}

fn main() -> Result<(), Box<dyn Error>> {
    let mut args = std::env::args().skip(1);
    let dir = PathBuf::from(args.next().unwrap_or_else(|| "target/group-writes".into()));
    let rounds = args.next().map_or(Ok(15), |rounds| rounds.parse())?;
    let time = Duration::from_millis(args.next().map_or(Ok(60), |time| time.parse())?);
    std::fs::create_dir_all(&dir)?;
    let strategies = build_strategies(&dir)?;
    // Over-allocate so that the buffer can be page-aligned, as direct I/O requires.
    let memory: Vec<u8> = (0..(1 << 20) + 2 * PAGE as u32)
        .map(|n| (n.wrapping_mul(0x9E37_79B9) >> 9) as u8)
        .collect();
    let aligned = &memory[memory.as_ptr().align_offset(PAGE)..];
    let mut order: Vec<_> = (0..strategies.len()).collect();
    for (name, bytes, start) in GROUPS {
        println!("\ngroups of {name}, {bytes} bytes");
        let mut medians = vec![Vec::new(); strategies.len()];
        for _ in 0..rounds {
            // Shuffle each round, because disk work left over from one strategy affects the next.
            order.shuffle(&mut rand::rng());
            for &index in &order {
                medians[index].push(measure_round(
                    &strategies[index],
                    aligned,
                    bytes,
                    start,
                    time,
                )?);
            }
        }
        for (strategy, times) in strategies.iter().zip(&medians) {
            let ratios = times
                .iter()
                .zip(&medians[0])
                .map(|(time, first)| time / first);
            let [low, time, high] = min_median_max(times.clone());
            let [ratio_min, ratio, ratio_max] = min_median_max(ratios.collect());
            println!(
                "{:<32} {time:>6.0} ({low:>5.0} to {high:>5.0})   ratio {ratio:.2} ({ratio_min:.2} to {ratio_max:.2})",
                strategy.name
            );
        }
    }
    std::fs::remove_dir_all(&dir)?;
    Ok(())
}

fn build_strategies(dir: &Path) -> Result<Vec<GroupWriteStrategy>, Box<dyn Error>> {
    let create_zeroed = |name: &str| -> io::Result<PathBuf> {
        let path = dir.join(name);
        let file = NativeDisk.open(&path, FileAccessMode::Fill)?;
        let chunk = vec![0; 1 << 20];
        for offset in (0..FILE_BYTES).step_by(chunk.len()) {
            file.write_at(&chunk, offset as u64)?;
        }
        file.sync_data()?;
        Ok(path)
    };
    let direct = |name: &str, flags: OFlags| -> io::Result<std::fs::File> {
        let flags = (OFlags::DIRECT | flags).bits() as i32;
        let mut options = OpenOptions::new();
        options
            .write(true)
            .custom_flags(flags)
            .open(create_zeroed(name)?)
    };
    let strategy = |name, page_aligned, target| GroupWriteStrategy {
        name,
        target,
        page_aligned,
    };
    let native = |name| NativeDisk.open(&create_zeroed(name)?, FileAccessMode::Write);
    let mut strategies = vec![
        strategy(
            "pwrite, fdatasync",
            false,
            GroupWriteTarget::Log(native("behind")?),
        ),
        strategy(
            "pwrite, fdatasync, new page",
            true,
            GroupWriteTarget::Log(native("paged")?),
        ),
        strategy(
            "O_DIRECT, fdatasync, new page",
            true,
            GroupWriteTarget::Direct(direct("direct", OFlags::empty())?, true),
        ),
        strategy(
            "O_DIRECT|O_DSYNC, new page",
            true,
            GroupWriteTarget::Direct(direct("dsync", OFlags::DSYNC)?, false),
        ),
    ];
    match UringDisk::new() {
        Ok(uring) => {
            let file = uring.open(&create_zeroed("uring")?, FileAccessMode::Write)?;
            strategies.push(strategy(
                "io_uring, linked",
                false,
                GroupWriteTarget::Log(file),
            ));
        }
        Err(error) => println!("io_uring is unavailable: {error}"),
    }
    Ok(strategies)
}

/// Writes groups for the given duration and returns the median time per group, in µs.
fn measure_round(
    strategy: &GroupWriteStrategy,
    memory: &[u8],
    bytes: usize,
    start: usize,
    duration: Duration,
) -> io::Result<f64> {
    let mut offset = if strategy.page_aligned { 0 } else { start };
    let mut times = Vec::new();
    let started = Instant::now();
    while started.elapsed() < duration || times.len() < 5 {
        // Write to the end of the last page, as the log does.
        let end = (offset + bytes).next_multiple_of(PAGE);
        if end > FILE_BYTES {
            offset = if strategy.page_aligned { 0 } else { start };
            continue;
        }
        let group_started = Instant::now();
        strategy.write(&memory[..end - offset], offset)?;
        times.push(group_started.elapsed().as_secs_f64() * 1e6);
        offset = if strategy.page_aligned {
            end
        } else {
            offset + bytes
        };
    }
    Ok(min_median_max(times)[1])
}

/// Returns the minimum, median and maximum.
fn min_median_max(mut values: Vec<f64>) -> [f64; 3] {
    values.sort_by(f64::total_cmp);
    [
        values[0],
        values[values.len() / 2],
        values[values.len() - 1],
    ]
}
