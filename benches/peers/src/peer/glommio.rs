//! glommio: direct I/O through io_uring on its own runtime.

use std::{
    fs::File,
    io::{self, Read as _, copy, repeat},
    path::Path,
    time::{Duration, Instant},
};

use glommio::{
    LocalExecutor, LocalExecutorBuilder, Placement,
    io::{DmaFile, OpenOptions},
};

use crate::{
    drive::median_us,
    records::{frame_group, framed_within, records},
};

/// The supported workloads and their group sizes.
pub(crate) const WORKLOADS: [(&str, usize); 3] = [
    ("group-4k", 4 << 10),
    ("group-64k", 64 << 10),
    ("group-1m", 1 << 20),
];

/// File size, the same as in the benchmark's baselines.
const FILE_BYTES: u64 = 128 << 20;

/// Prefills a file and returns a function that writes and syncs groups, reporting the median
/// latency in microseconds.
pub(crate) fn prepare(
    dir: &Path,
    group_bytes: usize,
    window: Duration,
) -> anyhow::Result<impl FnMut() -> anyhow::Result<f64> + use<>> {
    let path = dir.join("glommio");
    let mut file = File::create_new(&path)?;
    copy(&mut repeat(0).take(FILE_BYTES), &mut file)?;
    file.sync_all()?;
    let executor = LocalExecutorBuilder::new(Placement::Unbound)
        .make()
        .map_err(io::Error::from)?;
    let file = executor
        .run(OpenOptions::new().read(true).write(true).dma_open(&path))
        .map_err(io::Error::from)?;
    let records = records();
    Ok(move || groups(&executor, &file, &records, group_bytes, window))
}

fn groups(
    executor: &LocalExecutor,
    file: &DmaFile,
    records: &[Vec<u8>],
    group_bytes: usize,
    window: Duration,
) -> anyhow::Result<f64> {
    let count = framed_within(group_bytes);
    executor.run(async {
        let (started, mut latencies, mut frames) = (Instant::now(), Vec::new(), Vec::new());
        let mut at = 0;
        while started.elapsed() < window {
            let before = Instant::now();
            frame_group(&mut frames, records, count, latencies.len());
            let mut buffer = file.alloc_dma_buffer(group_bytes);
            let (group, padding) = buffer.as_bytes_mut().split_at_mut(frames.len());
            group.copy_from_slice(&frames);
            padding.fill(0);
            file.write_at(buffer, at).await.map_err(io::Error::from)?;
            file.fdatasync().await.map_err(io::Error::from)?;
            at = (at + group_bytes as u64) % FILE_BYTES;
            latencies.push(before.elapsed());
        }
        Ok(median_us(latencies))
    })
}
