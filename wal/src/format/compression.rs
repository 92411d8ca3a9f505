//! LZ4 compression of a batch's payloads, where it is worthwhile.

/// Minimum payload size to attempt compression.
const BYTES_MIN: usize = 256;
/// Number of consecutive incompressible batches after which the same number is skipped. The number
/// skipped doubles after each further miss.
const MISSES_BEFORE_BACKOFF: u32 = 4;
/// Maximum number of batches skipped between attempts.
const SKIPS_MAX: u32 = 256;
/// Maximum expansion ratio of an LZ4 block.
const EXPANSION_RATIO_MAX: usize = 255;

/// Compresses the payloads of frames.
#[derive(Debug, Default)]
pub(crate) struct FrameCompressor {
    payloads: Vec<u8>,
    block: Vec<u8>,
    /// Number of consecutive batches that did not shrink.
    misses: u32,
    /// Number of batches to skip before the next attempt.
    skips: u32,
}

impl FrameCompressor {
    /// Compresses payloads into one block and returns it with their uncompressed size. Returns
    /// `None` if compression saves less than an eighth or was skipped.
    pub(crate) fn compress<'a>(
        &mut self,
        payloads: impl Iterator<Item = &'a [u8]>,
    ) -> Option<(usize, &[u8])> {
        if self.skips > 0 {
            self.skips -= 1;
            return None;
        }
        self.payloads.clear();
        payloads.for_each(|payload| self.payloads.extend_from_slice(payload));
        let input_bytes = self.payloads.len();
        if input_bytes < BYTES_MIN {
            return None;
        }
        let max_output = lz4_flex::block::get_maximum_output_size(input_bytes);
        if self.block.len() < max_output {
            self.block.resize(max_output, 0);
        }
        let compressed_bytes =
            lz4_flex::block::compress_into(&self.payloads, &mut self.block).ok()?;
        if compressed_bytes + 8 > input_bytes - input_bytes / 8 {
            self.misses = self.misses.saturating_add(1);
            if self.misses >= MISSES_BEFORE_BACKOFF {
                self.skips = self.misses.min(SKIPS_MAX);
                self.misses = self.misses.saturating_mul(2).min(SKIPS_MAX);
            }
            return None;
        }
        self.misses = 0;
        Some((input_bytes, &self.block[..compressed_bytes]))
    }
}

/// Decompresses a block. Returns `None` if it is invalid or does not decompress to exactly `bytes`
/// bytes.
pub(crate) fn decompress(block: &[u8], bytes: usize) -> Option<Vec<u8>> {
    if bytes > block.len().saturating_mul(EXPANSION_RATIO_MAX) {
        return None;
    }
    let mut out = vec![0; bytes];
    let decompressed = lz4_flex::block::decompress_into(block, &mut out).ok()?;
    (decompressed == bytes).then_some(out)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn compressible_payloads_round_trip() {
        let body = b"order 17, order 18, ".repeat(50);
        let mut compressor = FrameCompressor::default();
        let (bytes, block) = compressor.compress(body.chunks(33)).unwrap();
        assert_eq!(bytes, body.len());
        assert!(block.len() < body.len() / 4);
        assert_eq!(decompress(block, bytes), Some(body));
        assert_eq!(decompress(block, bytes + 1), None);
        assert_eq!(decompress(block, usize::MAX), None);
    }

    #[test]
    fn backs_off_on_incompressible_payloads() {
        let mut state = 1_u64;
        let noise: Vec<u8> = std::iter::repeat_with(|| {
            state = state
                .wrapping_mul(6_364_136_223_846_793_005)
                .wrapping_add(1);
            (state >> 56) as u8
        })
        .take(2000)
        .collect();
        let mut compressor = FrameCompressor::default();
        for _ in 0..2000 {
            assert_eq!(compressor.compress([&noise[..]].into_iter()), None);
        }
        assert_eq!(compressor.misses, SKIPS_MAX);
        // Compression resumes once the data is compressible again.
        let text = b"text ".repeat(100);
        assert!((0..=SKIPS_MAX).any(|_| compressor.compress([&text[..]].into_iter()).is_some()));
    }
}
