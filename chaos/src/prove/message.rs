//! Crash test messages. The payload is derived from the key and number, so any modification is
//! detected.

use serde::Deserialize;

/// Size to which a payload is padded.
const PAYLOAD_BYTES: usize = 200;

/// Generates and recognizes the messages of one run.
#[derive(Clone, Copy, Debug)]
pub(super) struct RunMessages {
    /// Distinguishes this run's messages from those of other runs.
    pub(super) run: u64,
}

/// Identifies a message within a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct RunMessageKey {
    pub(super) key: usize,
    /// Sequence number within the key, starting at 1.
    pub(super) n: u64,
}

#[derive(Deserialize)]
struct IdentityFields {
    key: usize,
    n: u64,
}

impl RunMessages {
    pub(super) fn new(run: u64) -> Self {
        Self { run }
    }

    /// Returns the message ID, which is unique across runs.
    pub(super) fn id(self, RunMessageKey { key, n }: RunMessageKey) -> String {
        format!("{:016x}-{key}-{n}", self.run)
    }

    /// Returns the payload: one line of JSON without a newline.
    pub(super) fn text(self, identity: RunMessageKey) -> String {
        let RunMessageKey { key, n } = identity;
        let mut text = format!(
            r#"{{"key":{key},"n":{n},"id":"{}","fill":""#,
            self.id(identity)
        );
        // The padding differs between messages, so misplaced bytes cannot pass as a valid payload.
        let mut state = n.wrapping_mul(0x9e37_79b9_7f4a_7c15) ^ self.run;
        while text.len() < PAYLOAD_BYTES - 2 {
            state = state.rotate_left(5).wrapping_add(n);
            text.push(char::from(b'a' + (state % 26) as u8));
        }
        text.push_str("\"}");
        text
    }

    /// Identifies the message on a line. Returns `None` if it is from another run or differs from
    /// what was sent.
    pub(super) fn identify(self, line: &[u8]) -> Option<RunMessageKey> {
        let IdentityFields { key, n } = serde_json::from_slice(line).ok()?;
        let identity = RunMessageKey { key, n };
        (self.text(identity).as_bytes() == line).then_some(identity)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn recognizes_payload_and_rejects_any_changed_byte() {
        let messages = RunMessages::new(42);
        let identity = RunMessageKey { key: 3, n: 17 };
        let text = messages.text(identity).into_bytes();
        assert_eq!(text.len(), PAYLOAD_BYTES);
        assert_eq!(messages.identify(&text), Some(identity));
        for index in 0..text.len() {
            let mut changed = text.clone();
            changed[index] ^= 1;
            assert_eq!(messages.identify(&changed), None, "byte {index}");
        }
        assert_eq!(messages.identify(&text[..text.len() - 1]), None);
        assert_eq!(RunMessages::new(43).identify(&text), None);
    }
}
