//! The first pass over a source's files, which infers their types on several cores.

use std::{
    collections::{BTreeMap, BTreeSet},
    mem,
    num::NonZeroUsize,
    panic::resume_unwind,
    sync::{Arc, mpsc},
    thread,
};

use hermod_formats::records::record::TextRecordKind;
use hermod_sdk::{ConnectorError, Message, ReadLimit};
use tracing::subscriber::{NoSubscriber, with_default};

use super::{
    FileCheckpoints, LocalFilesConfig, ReadMode,
    outline::OutlineScan,
    reader::{BlockingFileReader, PollOutcome, PollUnit},
};
use crate::inference::{ColumnNames, DataSet, DataSetOutline, InferenceOptions, TableProfile};

pub(super) const SCAN_LIMIT: ReadLimit = ReadLimit {
    messages: 4096,
    bytes: 4 << 20,
};

/// The pass can be canceled after this many reads.
const READS_PER_ROUND: usize = 32;

/// I9: each thread holds up to two reads in memory.
const WORKERS_MAX: usize = 8;

/// The records of one read, and an empty profile for them.
struct ScanPart {
    records: Vec<Message>,
    profile: TableProfile,
}

impl ScanPart {
    fn into_profile(mut self) -> Result<TableProfile, ConnectorError> {
        for record in &self.records {
            self.profile.add(record)?;
        }
        Ok(self.profile)
    }
}

pub(super) struct ProfileScan {
    config: LocalFilesConfig,
    reader: BlockingFileReader,
    profile: TableProfile,
    headers: Option<OutlineScan>,
    /// The columns that the headers name, once all are read.
    names: Option<ColumnNames>,
    /// The delimiters of those files.
    delimiters: BTreeSet<u8>,
}

impl ProfileScan {
    pub(super) fn new(mut config: LocalFilesConfig) -> Self {
        config.mode = ReadMode::Once;
        Self {
            reader: BlockingFileReader::new(config.clone(), None, 0),
            profile: empty_profile(&config),
            headers: None,
            names: None,
            delimiters: BTreeSet::new(),
            config,
        }
    }

    /// Reads some records, and returns the table after the last.
    pub(super) fn advance(&mut self) -> Result<Option<DataSet>, ConnectorError> {
        if self.config.pattern.is_some() && !self.read_header()? {
            return Ok(None);
        }
        if thread::scope(|scope| self.profile_round(scope))? {
            return Ok(None);
        }
        // The rows of a single file show its columns, if it has any.
        while self.profile.is_empty() && !self.read_header()? {}

        let options = InferenceOptions {
            decimal_comma: self.config.decimal_comma,
            date_order: self.config.date_order,
            text_columns: self.config.text_columns.clone(),
            not_null_columns: self.config.not_null_columns.clone(),
            float_decimals: self.config.float_decimals,
            other_columns: Vec::new(),
        };
        let outline = match &self.headers {
            Some(headers) => &headers.outline,
            None => &DataSetOutline::new(BTreeMap::new()),
        };
        let mut data_set = outline.finish(&self.profile, &options)?;
        data_set.delimiters.clone_from(&self.delimiters);
        Ok(Some(data_set))
    }

    /// Reads the next file's header. Returns whether all have been read.
    fn read_header(&mut self) -> Result<bool, ConnectorError> {
        let headers = match &mut self.headers {
            Some(headers) => headers,
            unlisted @ None => unlisted.insert(OutlineScan::new(&self.config)?),
        };

        if self.names.is_none() && !headers.advance(&self.config)? {
            let names = headers.outline.undeclared_names();
            self.profile = empty_profile(&self.config).with_names(names.clone())?;
            self.names = Some(names);

            let files = mem::take(&mut headers.delimiters);
            self.delimiters = files.values().copied().collect();
            self.profile.mixed_delimiters = (self.delimiters.len() > 1).then(|| Arc::new(files));
        }
        Ok(self.names.is_some())
    }

    /// Deals some reads out to threads, and adds their profiles in order. Returns whether more follow.
    fn profile_round<'scope>(
        &mut self,
        scope: &'scope thread::Scope<'scope, '_>,
    ) -> Result<bool, ConnectorError> {
        let cores = thread::available_parallelism().map_or(1, NonZeroUsize::get);
        let mut queues = Vec::new();
        let mut workers = Vec::new();
        for _ in 0..cores.min(WORKERS_MAX) {
            let (queue, parts) = mpsc::sync_channel::<(usize, ScanPart)>(1);
            queues.push(queue);
            workers.push(scope.spawn(move || {
                parts
                    .iter()
                    .map(|(number, part)| (number, part.into_profile()))
                    .collect::<Vec<_>>()
            }));
        }

        // What was read before an error counts, because the next round continues after it.
        let has_more = self.deal(&queues);
        drop(queues);
        let mut profiles: Vec<_> = workers
            .into_iter()
            .flat_map(|worker| worker.join().unwrap_or_else(|panic| resume_unwind(panic)))
            .collect();
        profiles.sort_by_key(|(number, _)| *number);
        for (_, profile) in profiles {
            self.profile.append(profile?)?;
        }
        has_more
    }

    fn deal(
        &mut self,
        queues: &[mpsc::SyncSender<(usize, ScanPart)>],
    ) -> Result<bool, ConnectorError> {
        for (number, queue) in (0..READS_PER_ROUND).zip(queues.iter().cycle()) {
            let Some(part) = self.read()? else {
                return Ok(false);
            };
            // Joining a worker reports its panic.
            queue.send((number, part)).ok();
        }
        Ok(true)
    }

    fn read(&mut self) -> Result<Option<ScanPart>, ConnectorError> {
        // The second pass logs the same warnings.
        let polled = with_default(NoSubscriber::new(), || {
            self.reader.poll(SCAN_LIMIT, PollUnit::Cells)
        })?;
        let PollOutcome::Batch(batch) = polled else {
            return Ok(None);
        };

        if self.profile.delimiter.is_none() {
            let checkpoints = batch.position.decode::<FileCheckpoints>()?;
            let format = checkpoints.files.first().map(|file| file.format);
            let format = format
                .unwrap_or_default()
                .with_overrides(&self.config.format_settings());
            if let TextRecordKind::Row(dialect) = TextRecordKind::of(self.config.format, &format) {
                self.profile.delimiter = Some(dialect.separator);
            }
        }

        let mut profile =
            empty_profile(&self.config).with_names(self.names.clone().unwrap_or_default())?;
        profile.delimiter = self.profile.delimiter;
        profile
            .mixed_delimiters
            .clone_from(&self.profile.mixed_delimiters);
        Ok(Some(ScanPart {
            records: batch.messages,
            profile,
        }))
    }
}

fn empty_profile(config: &LocalFilesConfig) -> TableProfile {
    TableProfile::new(config.null_values.clone(), config.column_types.clone())
}
