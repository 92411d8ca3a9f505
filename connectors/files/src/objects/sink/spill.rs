//! The text of buffered objects. What does not fit into memory goes to one file for all of them.

use std::{
    fs::File,
    io::{self, BufWriter, Seek as _, Write as _},
    mem,
    ops::Range,
    os::unix::fs::FileExt as _,
    path::Path,
    sync::Arc,
};

use tempfile::SpooledTempFile;

const COPY_BYTES: usize = 64 << 10;

/// The lines of one object.
#[derive(Default)]
pub(super) struct ObjectText {
    spilled: Vec<(Arc<File>, Range<u64>)>,
    /// What follows the spilled ranges.
    pub(super) tail: Vec<u8>,
}

impl ObjectText {
    /// Copies the text into a spool, and rewinds that.
    pub(super) fn into_spool(self, mut spool: SpooledTempFile) -> io::Result<SpooledTempFile> {
        let mut chunk = Vec::new();
        for (file, range) in self.spilled {
            for offset in range.clone().step_by(COPY_BYTES) {
                chunk.resize(COPY_BYTES.min((range.end - offset) as usize), 0);
                file.read_exact_at(&mut chunk, offset)?;
                spool.write_all(&chunk)?;
            }
        }

        spool.write_all(&self.tail)?;
        spool.rewind()?;
        Ok(spool)
    }
}

/// An anonymous file, which is created on first use and lives as long as any text refers to it.
#[derive(Default)]
pub(super) struct SpillFile {
    file: Option<Arc<File>>,
    length: u64,
}

impl SpillFile {
    /// Moves texts out of memory. After an error, they must be discarded together with this file.
    pub(super) fn take<'a>(
        &mut self,
        texts: impl Iterator<Item = &'a mut ObjectText>,
        directory: Option<&Path>,
    ) -> io::Result<()> {
        let file = match self.file.take() {
            Some(file) => file,
            None => Arc::new(directory.map_or_else(tempfile::tempfile, tempfile::tempfile_in)?),
        };
        self.file = Some(file.clone());

        let mut writer = BufWriter::with_capacity(COPY_BYTES, &*file);
        for text in texts.filter(|text| !text.tail.is_empty()) {
            let start = self.length;
            self.length += text.tail.len() as u64;
            writer.write_all(&mem::take(&mut text.tail))?;
            text.spilled.push((file.clone(), start..self.length));
        }
        writer.flush()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::objects::sink::encode::read_text;

    #[test]
    fn i9_texts_that_share_a_file_come_back_whole() {
        let mut spill = SpillFile::default();
        let mut texts: [ObjectText; 3] = Default::default();
        let mut expected: [String; 3] = Default::default();

        for round in 0..3 {
            spill.take(texts.iter_mut(), None).unwrap();
            for (index, text) in texts.iter_mut().enumerate() {
                assert!(text.tail.is_empty());
                let lines = format!("{round} {index}\n").repeat(index * 10_001);
                text.tail.extend(lines.bytes());
                expected[index].push_str(&lines);
            }
        }
        drop(spill);
        assert_eq!(texts.map(read_text), expected);
    }
}
