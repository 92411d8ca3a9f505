//! Tells a sink's writer which message a resent one repeats. It is metadata that no target receives.

use hermod_sdk::Message;

const KEY: &str = "_hermod_resent";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct ResendMark {
    /// The sequence number with which the message first arrived.
    pub(crate) original: u64,
    /// All later messages below this sequence number are resent after it.
    pub(crate) followed_until: u64,
}

impl ResendMark {
    pub(crate) fn of(message: &Message) -> Option<Self> {
        let (original, followed_until) = message.metadata.get(KEY)?.split_once(' ')?;
        Some(Self {
            original: original.parse().ok()?,
            followed_until: followed_until.parse().ok()?,
        })
    }

    pub(crate) fn take(message: &mut Message) -> Option<Self> {
        let mark = Self::of(message)?;
        message.metadata.remove(KEY);
        Some(mark)
    }

    pub(crate) fn put(self, message: &mut Message) {
        message
            .metadata
            .set(KEY, format!("{} {}", self.original, self.followed_until));
    }
}
