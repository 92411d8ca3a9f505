//! Appends records to the streams of their keys.

use hermod_wal::{AppendError, Batch};

use super::{ParkedQueue, ParkedStream, ParkingLot};
use crate::storage::{
    log::{DataLog, LogError},
    parked::ParkedRecord,
};

/// The size at which a write ends.
const WRITE_BYTES: usize = 4 << 20;

/// I13: the names of all streams must fit into an eighth of a segment. One parked key for this many
/// bytes of a segment leaves most of that to others.
const SEGMENT_BYTES_PER_KEY: usize = 8 << 10;

/// Like dead letters, parked records may exceed the workflow's quota by a quarter.
const QUOTA_SHARE_MAX: f64 = 1.25;

/// Why records have to stay in memory.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ParkingRefusal {
    #[error("{0} keys are parked, and the sink or the log can take no more")]
    Keys(usize),
    #[error("only the file and cluster buffers park keys, once all nodes are upgraded")]
    Unsupported,
    #[error("messages cannot be parked: {0}")]
    Log(#[from] LogError),
}

impl ParkingLot {
    /// Returns how many further keys can be parked.
    pub(crate) fn free_keys(&self, keys_max: usize) -> usize {
        let log = self.buffer.log();
        let streams = log.streams();
        let in_use = streams
            .iter()
            .filter(|stream| stream.name.starts_with("park/"))
            .count();
        let unused = (log.batch_bytes_max() / SEGMENT_BYTES_PER_KEY).saturating_sub(in_use);
        keys_max
            .saturating_sub(self.keys())
            .min(self.spare_streams.len() + unused)
    }

    /// Returns the size up to which a record is sure to fit into a write.
    pub(crate) fn record_bytes_max(&self) -> usize {
        self.buffer.log().batch_bytes_max() / 2
    }

    /// Parks as many leading records as fit into one write, and returns their number. They must be
    /// in log order. Those that are in a request count as loaded, and must be their keys' first.
    ///
    /// `frees_buffer` says that the buffer is trimmed once the first record is parked.
    ///
    /// # Durability
    /// The records are on disk when it returns.
    pub(crate) async fn park(
        &mut self,
        records: &[ParkedRecord],
        is_in_request: impl Fn(&ParkedRecord) -> bool,
        frees_buffer: bool,
    ) -> Result<usize, LogError> {
        let result = self.append(records, frees_buffer).await;

        for record in &records[..*result.as_ref().unwrap_or(&0)] {
            let queue = self
                .queues
                .get_mut(&record.key)
                .expect("the key has a stream");
            queue.unread.end += 1;
            queue.last = record.ids().next_back().unwrap_or_default();
            self.further_parts += record.parts.len() as u64 - 1;
            self.unpublished.parked.push(record.seq);
            self.is_changed = true;
            if is_in_request(record) {
                self.load(record.key, record, record.ids());
            }
        }

        let unused = self.queues.extract_if(|_, queue| queue.len() == 0);
        self.spare_streams
            .extend(unused.map(|(_, queue)| queue.stream));
        result
    }

    async fn append(
        &mut self,
        records: &[ParkedRecord],
        frees_buffer: bool,
    ) -> Result<usize, LogError> {
        let log = DataLog::new(self.buffer.log().clone());
        let bytes_max = WRITE_BYTES.min(self.record_bytes_max());

        let mut bytes = Vec::new();
        let mut spans = Vec::new();
        for record in records {
            let start = bytes.len();
            record.encode(&mut bytes);
            let span = start..bytes.len();
            if span.start > 0 && span.end > bytes_max {
                break;
            }
            spans.push((self.queue_for(record)?.stream.id, span));
        }

        let build_batch = |is_reserved: bool| {
            let mut batch = Batch::with_capacity(bytes.len());
            for (stream, span) in &spans {
                batch.append(*stream, &bytes[span.clone()]);
            }
            if is_reserved {
                batch.reserved();
            }
            batch
        };
        match log.append(|| build_batch(false)).await {
            // I9: the quota that parking frees must not be needed in order to park.
            Err(LogError::Full(AppendError::StreamFull { .. }))
                if frees_buffer || self.quota_share() < QUOTA_SHARE_MAX =>
            {
                log.append(|| build_batch(true)).await?;
            }
            result => result?,
        }
        Ok(spans.len())
    }

    /// Returns how much of its quota the workflow uses, with 1 for all.
    pub(crate) fn quota_share(&self) -> f64 {
        self.buffer.quota_share()
    }

    fn queue_for(&mut self, record: &ParkedRecord) -> Result<&ParkedQueue, AppendError> {
        if !self.has_key(record.key) {
            let stream = self
                .spare_streams
                .pop()
                .map_or_else(|| self.create_stream(), Ok)?;
            let end = stream.positions().end;
            self.queues
                .insert(record.key, ParkedQueue::new(stream, end..end, record));
        }
        Ok(&self.queues[&record.key])
    }

    fn create_stream(&self) -> Result<ParkedStream, AppendError> {
        let log = self.buffer.log();
        let name = (self.keys()..usize::MAX)
            .map(|slot| format!("{}{slot}", self.prefix))
            .find(|name| log.find_stream(name).is_none())
            .expect("the number of streams is limited");

        let id = log.stream(&name)?;
        log.extend_quota_group(self.buffer.stream_id(), &[id]);
        Ok(ParkedStream {
            log: log.clone(),
            id,
            name: name.into(),
        })
    }
}
