//! The step from a received body to one that may be parsed.
//!
//! Parsing and decompressing cost memory that a stranger must not be able to claim (I9). So the
//! parsers take a [`VerifiedBody`], or what was decoded from one, and only verification creates it.

use bytes::Bytes;
use hermod_sdk::{PushRejection, PushRejectionKind, PushRequest};

/// Checks that a request comes from someone who knows the source's secret.
pub(super) trait RequestVerifier {
    /// Verifies a request, with memory that does not grow with its body.
    fn verify(&self, request: &PushRequest<'_>, body: &Bytes) -> Result<(), PushRejection>;
}

/// The raw body of a request that is within its source's size limit and has passed its
/// authentication.
pub(super) struct VerifiedBody(Bytes);

impl VerifiedBody {
    pub(super) fn verify(
        verifier: &impl RequestVerifier,
        request: &PushRequest<'_>,
        body: Bytes,
        limit: usize,
    ) -> Result<Self, PushRejection> {
        if body.len() > limit {
            let message = format!("body exceeds the limit of {limit} bytes");
            return Err(PushRejection::new(PushRejectionKind::TooLarge, message));
        }

        verifier.verify(request, &body)?;
        Ok(Self(body))
    }

    pub(super) fn into_bytes(self) -> Bytes {
        self.0
    }

    #[cfg(test)]
    pub(super) fn assume(body: &[u8]) -> Self {
        Self(Bytes::copy_from_slice(body))
    }
}
