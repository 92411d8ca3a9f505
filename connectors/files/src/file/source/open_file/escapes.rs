//! Notices backslash escapes that first occur after the sample of a CSV file.

use std::io;

use hermod_formats::{
    internal::{EscapeEvidence, has_escapes, use_backslash_escapes},
    records::{
        RecordFormat,
        detected::{Compression, Quote},
    },
};

use super::OpenSourceFile;
use crate::file::source::{LocalFilesConfig, ReadMode, text::FileText, window::FillOutcome};

/// How much of a file is known to be readable without escapes.
#[derive(Default)]
pub(super) struct EscapeCheck {
    /// Whether the buffer has been searched since it was filled.
    pub(super) has_searched_buffer: bool,
    /// The position up to which the text has been read both ways.
    judged_until: u64,
}

impl OpenSourceFile {
    /// Reads ahead once the buffer has what may be an escape. Until then, both readings agree.
    pub(super) fn check_escapes(&mut self, config: &LocalFilesConfig) -> io::Result<()> {
        if self.escapes.has_searched_buffer {
            return Ok(());
        }
        let Some(parser) = &mut self.parser else {
            return Ok(());
        };

        let format = parser.manner.at(self.text.position());
        let unread = self.text.unread();
        let may_change = config.format == RecordFormat::Csv
            && config.quote.is_none()
            && !config.skips_detection
            && format.quote == Quote::Double
            && !matches!(
                format.compression,
                Compression::Workbook | Compression::Parquet | Compression::Avro
            );

        if may_change
            && self.text.position() + unread.len() as u64 > self.escapes.judged_until
            && has_escapes(unread)
        {
            let window = &self.text.window;
            let mut text =
                FileText::resume(window.file.try_clone()?, window.offset(), &format, None)?;
            let mut evidence = EscapeEvidence::new(format.dialect());
            self.escapes.judged_until = gather(&mut evidence, &mut text);

            if evidence.proves_escapes(config.mode == ReadMode::Once) {
                tracing::info!(file = %self.path.display(), "the file escapes its quotes with backslashes");
                use_backslash_escapes(parser);
            }
        }
        self.escapes.has_searched_buffer = true;
        Ok(())
    }
}

/// Returns the position up to which the evidence holds.
fn gather(evidence: &mut EscapeEvidence, text: &mut FileText) -> u64 {
    loop {
        evidence.add(text.unread());
        text.consume(text.unread().len());
        if evidence.rules_out_escapes() {
            return u64::MAX;
        }

        // The source reports damage when it gets there.
        if !matches!(text.fill(), Ok(FillOutcome::More)) {
            return text.position();
        }
    }
}
