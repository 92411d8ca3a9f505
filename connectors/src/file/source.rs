//! Source `file`: the records of a local file, once or as they come, through rotation and truncation.
//!
//! - [`local_files`]: the source and its configuration; what stands in this file is the way of older programs
//!   into it.
//! - [`places`]: what is remembered of each file, and [`position`]: of a place in one, so that it is known again;
//!   [`behind`]: up to when files that are not named there count as read.
//! - [`identity`]: what tells one file from another.
//! - [`succession`]: which files there are and which comes after another, under whatever name it is by now;
//!   [`packed`]: files that were packed since.
//! - [`pattern`] and [`natural`]: which names are meant, and their order.
//! - [`lookup`]: records of a file that nodes ask for by a key.
//! - [`look`]: a look at the beginning of a file. What it says, where records end, and how they become payloads, is
//!   known to [`hermod_formats::records`].
//! - [`window`]: bytes, and whether they are still those that were read; [`text`]: these bytes, unpacked and in an
//!   encoding in which records can be found.
//! - [`current`]: a file that is being read; [`lineage`]: a file and those that take its place.
//! - [`lineages`]: whose turn it is; [`load`]: what one read has room for; [`reader`]: all of it put together.

use async_trait::async_trait;
use hermod_formats::records::RecordFormat;
use hermod_sdk::{
    ConnectorConfig, ConnectorError, Position, Problems, Read, ReadLimit, Source, SourceConnector,
    SourceContext, Spec,
};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

mod behind;
mod current;
mod identity;
mod lineage;
mod lineages;
mod load;
mod local_files;
mod look;
mod lookup;
mod natural;
mod packed;
mod pattern;
mod places;
mod position;
mod reader;
mod succession;
mod text;
mod window;

pub use local_files::{LocalFiles, LocalFilesConfig};
pub(crate) use pattern::files_to_vet;
pub use places::FilePlaces;
pub use position::FilePosition;

/// Configuration of a [`FileSource`].
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct FileSourceConfig {
    /// Path of the file on the node that runs the workflow, or of a directory if there is a `pattern`.
    #[schemars(length(min = 1), example = &"/var/log/shop/orders.ndjson")]
    pub local_path: String,
    /// Which files of the directory are read: `*` stands for any characters, `?` for one. Those that are new at one
    /// look are read in the order of their names, and all of them for as long as they grow.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1), example = &"orders-*.ndjson")]
    pub pattern: Option<String>,
    /// What a record is.
    #[serde(default)]
    pub format: RecordFormat,
    /// Whether the source ends with the file or waits for more.
    #[serde(default)]
    pub mode: ReadMode,
    /// CSV: the one character between fields.
    #[serde(default = "default_delimiter")]
    #[schemars(length(min = 1, max = 1), extend("x-group" = "CSV"))]
    pub delimiter: String,
    /// CSV: whether each file begins with a record of column names.
    #[serde(default = "default_has_header")]
    #[schemars(extend("x-group" = "CSV"))]
    pub has_header: bool,
    /// CSV: names of the columns of files without a header; without them they are `column_1`, `column_2`, …
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(inner(length(min = 1)), extend("x-group" = "CSV"))]
    pub columns: Vec<String>,
    /// CSV: whether a field of no characters is null. An empty text in quotes stays an empty text.
    #[serde(default)]
    #[schemars(extend("x-group" = "CSV"))]
    pub null_if_empty: bool,
    /// NDJSON and CSV: dotted path of the field that becomes the ordering key. A record without it has no
    /// key, and its order is kept over the whole stream.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1), extend("x-advanced" = true))]
    pub key_field: Option<String>,
    /// Longest record that is read.
    #[serde(default = "default_line_bytes_max")]
    #[schemars(range(min = 1, max = 16_777_216), extend("x-unit" = "bytes", "x-advanced" = true))]
    pub line_bytes_max: usize,
    /// What happens to a longer record.
    #[serde(default)]
    #[schemars(extend("x-advanced" = true))]
    pub oversized: Oversized,
    /// Longest wait between two looks at a file that has nothing new. After new records the looks are close
    /// together at first.
    #[serde(default = "default_poll_interval_ms")]
    #[schemars(range(min = 1, max = 3_600_000), extend("x-unit" = "ms", "x-advanced" = true))]
    pub poll_interval_ms: u64,
    /// How long a file that was replaced by another must have had nothing new before it is left: programs
    /// go on writing to the old file for a moment after a rotation.
    #[serde(default = "default_rotate_wait_ms")]
    #[schemars(range(max = 3_600_000), extend("x-unit" = "ms", "x-advanced" = true))]
    pub rotate_wait_ms: u64,
}

fn default_delimiter() -> String {
    ",".to_owned()
}

fn default_has_header() -> bool {
    true
}

fn default_line_bytes_max() -> usize {
    1 << 20
}

fn default_poll_interval_ms() -> u64 {
    250
}

fn default_rotate_wait_ms() -> u64 {
    2000
}

/// Whether a source ends.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum ReadMode {
    /// Waits for new records and goes through rotations. A last line without a line break is incomplete and
    /// waited for.
    #[default]
    Follow,
    /// Ends at the end of the file, or of the last file that fits the pattern. A last line without a line
    /// break counts.
    Once,
}

/// What happens to a record that is too long.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum Oversized {
    /// The workflow stops before it, with an error that names file and offset.
    #[default]
    Stop,
    /// It is left out, with a warning in the log that names file and offset.
    Skip,
}

impl FileSourceConfig {
    /// Makes a configuration with defaults for all but the path.
    pub fn new(local_path: impl Into<String>) -> Self {
        Self {
            local_path: local_path.into(),
            pattern: None,
            format: RecordFormat::default(),
            mode: ReadMode::default(),
            delimiter: default_delimiter(),
            has_header: default_has_header(),
            columns: Vec::new(),
            null_if_empty: false,
            key_field: None,
            line_bytes_max: default_line_bytes_max(),
            oversized: Oversized::default(),
            poll_interval_ms: default_poll_interval_ms(),
            rotate_wait_ms: default_rotate_wait_ms(),
        }
    }
}

impl ConnectorConfig for FileSourceConfig {
    fn check(&self, problems: &mut Problems) {
        LocalFilesConfig::from(self.clone()).check(problems);
    }

    fn example() -> Value {
        json!({"local_path": "/var/log/shop/orders.ndjson", "format": "ndjson", "mode": "follow"})
    }
}

/// Reads files as its configuration says, without a look at what stands in them.
///
/// [`LocalFiles`] is what the source `file` of a workflow is; both read alike but for that, and for positions: one of
/// this source is in one file. Where several grow at once, some of their records come again after a restart.
pub struct FileSource {
    files: LocalFiles,
    /// The last place that a [`FilePosition`] can say.
    last: Option<Position>,
}

impl FileSource {
    /// Returns a position as the place in one file.
    fn in_one_file(&mut self, position: Position) -> Position {
        let places = position.decode::<FilePlaces>().ok();
        let at = places.and_then(|places| Some(places.first()?.1));
        let at = at.map(|at| Position::encode(position.generation(), &at));
        if at.is_some() {
            self.last = at;
        }
        // What this source is opened with may say more than it writes.
        self.last.clone().unwrap_or(position)
    }
}

#[async_trait]
impl Source for FileSource {
    /// # Cancel safety
    /// A look at the file that a dropped future left behind is finished by the next read.
    async fn read(&mut self, limit: ReadLimit) -> Result<Read, ConnectorError> {
        let Read::Batch(mut batch) = self.files.read(limit).await? else {
            return Ok(Read::End);
        };
        for message in &mut batch.messages {
            let position = message.position.take();
            message.position = position.map(|position| self.in_one_file(position));
        }
        batch.position = self.in_one_file(batch.position);
        Ok(Read::Batch(batch))
    }

    fn mark_each(&mut self, each: bool) {
        self.files.mark_each(each);
    }

    async fn acknowledge(&mut self, position: &Position) -> Result<(), ConnectorError> {
        self.files.acknowledge(position).await
    }

    async fn close(&mut self) -> Result<(), ConnectorError> {
        self.files.close().await
    }
}

#[async_trait]
impl SourceConnector for FileSource {
    const SPEC: Spec = LocalFiles::SPEC;
    type Config = FileSourceConfig;
    type At = FilePosition;

    async fn open(
        config: Self::Config,
        position: Option<Position>,
        cx: SourceContext,
    ) -> Result<Self, ConnectorError> {
        let files = LocalFiles::open(config.into(), position, cx).await?;
        Ok(Self { files, last: None })
    }

    async fn probe(config: &Self::Config) -> Result<(), ConnectorError> {
        LocalFiles::probe(&config.clone().into()).await
    }
}

#[cfg(test)]
mod tests;
