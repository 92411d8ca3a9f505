//! Reads a long packet or event as it arrives, so that parts of it can be skipped (I9).

use bytes::{Buf as _, BytesMut};

/// Where a [`LongInput`] comes from.
pub(crate) trait PartSource {
    type Error;

    /// Appends what comes next, which may be nothing. Returns `false` at the end.
    async fn receive_more(&mut self, unread: &mut BytesMut) -> Result<bool, Self::Error>;

    /// Returns the error for an input that ends too early.
    fn truncated(&self) -> Self::Error;
}

/// An input that must be read to its end. No method is cancel safe.
pub(crate) struct LongInput<S> {
    source: S,
    /// What has arrived and has not been consumed.
    unread: BytesMut,
}

impl<S: PartSource> LongInput<S> {
    pub(crate) fn new(source: S) -> Self {
        Self {
            source,
            unread: BytesMut::new(),
        }
    }

    /// Returns the next `bytes` bytes without consuming them, or fewer at the end.
    pub(crate) async fn peek(&mut self, bytes: usize) -> Result<&[u8], S::Error> {
        while self.unread.len() < bytes && self.source.receive_more(&mut self.unread).await? {}
        Ok(&self.unread[..bytes.min(self.unread.len())])
    }

    /// Passes the next `bytes` bytes to `take`, in parts.
    pub(crate) async fn consume(
        &mut self,
        mut bytes: usize,
        mut take: impl FnMut(&[u8]),
    ) -> Result<(), S::Error> {
        while bytes > 0 {
            if self.peek(1).await?.is_empty() {
                return Err(self.truncated());
            }

            let part = bytes.min(self.unread.len());
            take(&self.unread[..part]);
            self.unread.advance(part);
            bytes -= part;
        }
        Ok(())
    }

    pub(crate) fn truncated(&self) -> S::Error {
        self.source.truncated()
    }
}
