//! The text of buffered objects. What does not fit into memory goes to one file for all of them.

use std::{
    fs::File,
    io::{self, BufWriter, Read, Seek, SeekFrom, Write as _},
    mem,
    ops::Range,
    os::unix::fs::FileExt as _,
    path::Path,
    sync::Arc,
};

const COPY_BYTES: usize = 64 << 10;

/// The lines of one object.
#[derive(Default)]
pub(super) struct ObjectText {
    spilled: Vec<(Arc<File>, Range<u64>)>,
    /// What follows the spilled ranges.
    pub(super) tail: Vec<u8>,
    read_position: u64,
}

impl Read for ObjectText {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let mut offset = self.read_position;
        for (file, range) in &self.spilled {
            if let Some(rest) = offset.checked_sub(range.end - range.start) {
                offset = rest;
                continue;
            }

            let count = buffer
                .len()
                .min((range.end - range.start - offset) as usize);
            file.read_exact_at(&mut buffer[..count], range.start + offset)?;
            self.read_position += count as u64;
            return Ok(count);
        }

        let count = self
            .tail
            .get(offset as usize..)
            .unwrap_or_default()
            .read(buffer)?;
        self.read_position += count as u64;
        Ok(count)
    }
}

impl Seek for ObjectText {
    fn seek(&mut self, to: SeekFrom) -> io::Result<u64> {
        self.read_position = match to {
            SeekFrom::Start(position) => position,
            SeekFrom::Current(offset) => self.read_position.saturating_add_signed(offset),
            SeekFrom::End(_) => return Err(io::ErrorKind::Unsupported.into()),
        };
        Ok(self.read_position)
    }
}

impl ObjectText {
    pub(super) fn is_in_memory(&self) -> bool {
        self.spilled.is_empty()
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
