//! Encoding of operator state keys and values. Numbers in keys use an order-preserving encoding.

/// Encodes a state key or value.
#[derive(Debug)]
pub(crate) struct StateEncoder(Vec<u8>);

impl Default for StateEncoder {
    fn default() -> Self {
        // Enough for most keys and values, which are encoded for every message.
        Self(Vec::with_capacity(128))
    }
}

impl StateEncoder {
    /// Starts a key with the prefix `kind`.
    pub(crate) fn key(kind: u8) -> Self {
        Self::default().byte(kind)
    }

    pub(crate) fn byte(mut self, byte: u8) -> Self {
        self.0.push(byte);
        self
    }

    /// Appends a timestamp in milliseconds, or any other integer, in an order-preserving encoding.
    pub(crate) fn time(mut self, ms: i64) -> Self {
        let ordered = ms.cast_unsigned() ^ (1 << 63);
        self.0.extend_from_slice(&ordered.to_be_bytes());
        self
    }

    /// Appends length-prefixed bytes, so that a prefix scan never matches a longer value.
    pub(crate) fn text(mut self, bytes: &[u8]) -> Self {
        self.0
            .extend_from_slice(&(bytes.len() as u32).to_be_bytes());
        self.0.extend_from_slice(bytes);
        self
    }

    pub(crate) fn amount(mut self, units: i128) -> Self {
        self.0.extend_from_slice(&units.to_be_bytes());
        self
    }

    pub(crate) fn into_bytes(self) -> Vec<u8> {
        self.0
    }
}

/// Decodes a state key or value. Data written by this version is always complete; fields missing
/// from other data decode as zero.
#[derive(Clone, Copy, Debug)]
pub(crate) struct StateDecoder<'a>(&'a [u8]);

impl<'a> StateDecoder<'a> {
    /// Creates a decoder for a value.
    pub(crate) fn new(bytes: &'a [u8]) -> Self {
        Self(bytes)
    }

    /// Creates a decoder for a key, skipping its prefix.
    pub(crate) fn for_key(bytes: &'a [u8]) -> Self {
        Self(bytes.get(1..).unwrap_or_default())
    }

    fn take<const N: usize>(&mut self) -> [u8; N] {
        let (taken, rest) = self.0.split_at_checked(N).unwrap_or_default();
        self.0 = rest;
        taken.try_into().unwrap_or([0; N])
    }

    pub(crate) fn byte(&mut self) -> u8 {
        self.take::<1>()[0]
    }

    pub(crate) fn time(&mut self) -> i64 {
        (u64::from_be_bytes(self.take()) ^ (1 << 63)).cast_signed()
    }

    pub(crate) fn text(&mut self) -> &'a [u8] {
        let length = u32::from_be_bytes(self.take()) as usize;
        let (text, rest) = self.0.split_at_checked(length).unwrap_or_default();
        self.0 = rest;
        text
    }

    pub(crate) fn amount(&mut self) -> i128 {
        i128::from_be_bytes(self.take())
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_sort_by_time() {
        let times = [i64::MIN, -5, -1, 0, 1, 1_767_225_600_000, i64::MAX];
        let keys = times.map(|ms| StateEncoder::key(3).time(ms).text(b"x").into_bytes());
        assert!(keys.is_sorted());
        for (key, ms) in keys.iter().zip(times) {
            let mut reader = StateDecoder::for_key(key);
            assert_eq!((reader.time(), reader.text()), (ms, &b"x"[..]));
            assert!(reader.is_empty());
        }
    }
}
