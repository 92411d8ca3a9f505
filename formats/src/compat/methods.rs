//! Former names of public methods. Each forwards to the method that replaced it.

use std::io;

use crate::records::{
    RecordFormat,
    columns::CsvColumns,
    manner::DetectedFormat,
    reading::{PrefixReader, RecordParser},
    sample::InputSample,
    told::RecordOptions,
    unpack::StreamDecompressor,
};

#[doc(hidden)]
impl CsvColumns {
    #[deprecated(note = "NEW=from_header")]
    pub fn of_header(
        record: &[u8],
        open_quote: Option<usize>,
        detected: &DetectedFormat,
        guarded: bool,
    ) -> Self {
        Self::from_header(record, open_quote, detected, guarded)
    }

    #[deprecated(note = "NEW=configured")]
    pub fn told(options: &RecordOptions) -> Self {
        Self::configured(options)
    }
}

#[doc(hidden)]
impl DetectedFormat {
    #[deprecated(note = "NEW=starts_as_json")]
    pub fn begins_as_json(&self, sample: &InputSample) -> bool {
        self.starts_as_json(sample)
    }

    #[deprecated(note = "NEW=with_overrides")]
    #[must_use]
    pub fn overruled(self, options: &RecordOptions) -> Self {
        self.with_overrides(options)
    }
}

#[doc(hidden)]
impl RecordParser {
    #[deprecated(note = "NEW=skip_preamble")]
    pub fn pass_beginning(
        &mut self,
        text: impl PrefixReader,
        record_bytes_max: usize,
    ) -> io::Result<()> {
        self.skip_preamble(text, record_bytes_max)
    }
}

#[doc(hidden)]
impl RecordOptions {
    #[deprecated(note = "NEW=unset")]
    pub fn nothing(format: RecordFormat) -> Self {
        Self::unset(format)
    }
}

#[doc(hidden)]
impl StreamDecompressor {
    #[deprecated(note = "NEW=decompress_chunk")]
    pub fn unpack(&mut self, compressed: &[u8], text: &mut Vec<u8>) -> io::Result<usize> {
        self.decompress_chunk(compressed, text)
    }
}
