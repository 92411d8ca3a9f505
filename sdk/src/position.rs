//! Source positions, which are opaque to everything but their source.

mod parts;

use bytes::Bytes;
use serde::{Deserialize, Serialize, de::DeserializeOwned};

use parts::PositionParts;

/// A source-specific position.
pub trait TypedPosition: Serialize + DeserializeOwned + Send + Sync + 'static {
    /// Encoding version. A stored position with a higher version is rejected.
    const VERSION: u16;

    /// Returns whether everything up to `other` is at or before this position.
    fn covers(&self, other: &Self) -> bool;

    /// Returns this position, or an earlier one, in a format that earlier Hermod versions can read.
    /// Returns `None` if they cannot represent it.
    ///
    /// Cluster members that have not been upgraded yet resume the source from there.
    fn earlier(&self, generation: u64) -> Option<Position> {
        let _ = generation;
        None
    }

    /// Returns whether the single message that produced `other` is at or before this position.
    ///
    /// This differs from [`covers`](Self::covers) for a source that reads several inputs at once,
    /// such as growing files: after a restart, it may read them in a different order.
    fn holds(&self, other: &Self) -> bool {
        self.covers(other)
    }
}

/// An encoded source position: a generation and a versioned JSON document that only its source
/// interprets.
///
/// The generation changes when the position is reset or the source's identity changes. Positions
/// from different generations are never compared.
///
/// A source that reads several inputs independently, such as the partitions of a topic, gives each
/// message the position of its *part* ([`Position::for_part`]). The engine merges them and opens the
/// source with the latest position of each part.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Position {
    generation: u64,
    // Empty if the position consists only of parts.
    body: Bytes,
    parts: PositionParts,
}

/// Error returned when a stored position is unusable. It is never treated as "no position".
#[derive(Debug, thiserror::Error)]
pub enum PositionError {
    /// The bytes are not a valid position for this source.
    #[error("stored position `{body}` cannot be read")]
    Unreadable {
        /// The stored position, truncated.
        body: String,
        /// The decoding error.
        #[source]
        source: serde_json::Error,
    },
    /// The position was written by a newer version.
    #[error(
        "stored position has version `{found}`, but this Hermod version supports only up to `{supported}`"
    )]
    Newer {
        /// The stored version.
        found: u16,
        /// The highest supported version.
        supported: u16,
    },
    /// The stored bytes are too short to hold a position.
    #[error("stored position is truncated after {length} bytes")]
    Short {
        /// Number of bytes stored.
        length: usize,
    },
}

#[derive(Serialize)]
struct VersionedPosition<'a, T> {
    v: u16,
    #[serde(rename = "at")]
    position: &'a T,
}

#[derive(Deserialize)]
struct PositionVersion {
    v: u16,
}

#[derive(Deserialize)]
struct PositionBody<T> {
    #[serde(rename = "at")]
    position: T,
}

impl Position {
    /// Encodes a typed position.
    ///
    /// If it cannot be serialized as JSON, the result is an unreadable position. Use
    /// [`try_encode`](Self::try_encode) to detect that immediately.
    pub fn encode<T: TypedPosition>(generation: u64, position: &T) -> Self {
        Self::try_encode(generation, position)
            .unwrap_or_else(|_| Self::from_body(generation, Bytes::new()))
    }

    /// Encodes a typed position.
    ///
    /// # Errors
    /// Fails if it cannot be serialized as JSON.
    pub fn try_encode<T: TypedPosition>(
        generation: u64,
        position: &T,
    ) -> Result<Self, serde_json::Error> {
        let body = serde_json::to_vec(&VersionedPosition {
            v: T::VERSION,
            position,
        })?;
        Ok(Self::from_body(generation, Bytes::from(body)))
    }

    fn from_body(generation: u64, body: Bytes) -> Self {
        Self {
            generation,
            body,
            parts: PositionParts::default(),
        }
    }

    /// Returns the generation. Only positions of the same generation are comparable.
    pub fn generation(&self) -> u64 {
        self.generation
    }

    /// Decodes the typed position.
    ///
    /// # Errors
    /// [`PositionError`] if it is corrupt or was written by a newer version. It never falls back to
    /// a default.
    pub fn decode<T: TypedPosition>(&self) -> Result<T, PositionError> {
        let unreadable = |source| PositionError::Unreadable {
            body: String::from_utf8_lossy(&self.body)
                .chars()
                .take(120)
                .collect(),
            source,
        };
        let version: PositionVersion = serde_json::from_slice(&self.body).map_err(unreadable)?;
        if version.v > T::VERSION {
            return Err(PositionError::Newer {
                found: version.v,
                supported: T::VERSION,
            });
        }
        let body: PositionBody<T> = serde_json::from_slice(&self.body).map_err(unreadable)?;
        Ok(body.position)
    }

    /// Returns whether this position covers `other`. Always `false` across generations.
    ///
    /// # Errors
    /// [`PositionError`] if either position cannot be decoded.
    pub fn covers<T: TypedPosition>(&self, other: &Self) -> Result<bool, PositionError> {
        self.compare(other, T::covers)
    }

    /// Returns whether the message that produced `other` is at or before this position. Always
    /// `false` across generations.
    ///
    /// # Errors
    /// [`PositionError`] if either position cannot be decoded.
    pub fn holds<T: TypedPosition>(&self, other: &Self) -> Result<bool, PositionError> {
        self.compare(other, T::holds)
    }

    /// Returns the stored form: the generation (u64, little endian) followed by the JSON document.
    /// A position with parts has a zero byte and all of its documents instead.
    pub fn to_bytes(&self) -> Vec<u8> {
        let mut bytes = Vec::with_capacity(8 + self.body.len());
        bytes.extend_from_slice(&self.generation.to_le_bytes());
        if !self.put_parts(&mut bytes) {
            bytes.extend_from_slice(&self.body);
        }
        bytes
    }

    /// Parses the output of [`Position::to_bytes`].
    ///
    /// # Errors
    /// [`PositionError::Short`] if the bytes are truncated.
    pub fn from_bytes(bytes: &Bytes) -> Result<Self, PositionError> {
        let Some((head, _)) = bytes.split_first_chunk::<8>() else {
            return Err(PositionError::Short {
                length: bytes.len(),
            });
        };
        let (generation, body) = (u64::from_le_bytes(*head), bytes.slice(8..));
        Self::read_parts(generation, &body).unwrap_or_else(|| Ok(Self::from_body(generation, body)))
    }

    /// Returns the JSON document for display. Each part follows on its own line, prefixed with its
    /// name.
    pub fn text(&self) -> std::borrow::Cow<'_, str> {
        let body_text = String::from_utf8_lossy(&self.body);
        let mut parts = self.parts().peekable();
        if parts.peek().is_none() {
            return body_text;
        }
        let mut text = body_text.into_owned();
        for name in parts {
            if !text.is_empty() {
                text.push('\n');
            }
            let part_text = self.part(name).map(|part| part.text().into_owned());
            text.push_str(&format!("{name}: {}", part_text.unwrap_or_default()));
        }
        text.into()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[derive(Serialize, Deserialize)]
    struct Index(u64);

    impl TypedPosition for Index {
        const VERSION: u16 = 1;
        fn covers(&self, other: &Self) -> bool {
            self.0 >= other.0
        }
    }

    #[test]
    fn round_trip_and_order_within_a_generation() {
        let (low, high) = (
            Position::encode(1, &Index(3)),
            Position::encode(1, &Index(9)),
        );
        let decoded = Position::from_bytes(&Bytes::from(high.to_bytes())).unwrap();
        assert_eq!(decoded, high);
        assert!(high.covers::<Index>(&low).unwrap());
        assert!(!low.covers::<Index>(&high).unwrap());
        assert!(
            !Position::encode(2, &Index(9))
                .covers::<Index>(&low)
                .unwrap()
        );
    }

    #[test]
    fn corrupt_and_newer_positions_are_errors() {
        let newer = Position::from_body(1, Bytes::from_static(br#"{"v":2,"at":{"x":1}}"#));
        assert!(matches!(
            newer.decode::<Index>(),
            Err(PositionError::Newer {
                found: 2,
                supported: 1
            })
        ));
        let corrupt = Position::from_body(1, Bytes::from_static(b"{\"v\":1,"));
        assert!(matches!(
            corrupt.decode::<Index>(),
            Err(PositionError::Unreadable { .. })
        ));
        assert!(Position::from_bytes(&Bytes::from_static(b"short")).is_err());
    }
}
