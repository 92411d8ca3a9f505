//! Turns messages into changes of keys, and the changes of one key into a single command.

use bytes::Bytes;
use hermod_connectors_kit::text::interpolation::{MessageTextTemplate, TemplateMessageContext};
use hermod_sdk::{Message, Operation, OutputFormat, Text, parse_json};

use super::config::RedisKeySinkConfig;
use crate::redis::protocol::{RedisPipeline, RespValue};

/// What a message does to its key.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum KeyAction {
    Set,
    Delete,
    Expire,
}

impl KeyAction {
    pub(super) fn parse(name: &str) -> Option<Self> {
        match name.trim().to_ascii_lowercase().as_str() {
            "set" => Some(Self::Set),
            "delete" => Some(Self::Delete),
            "expire" => Some(Self::Expire),
            _ => None,
        }
    }
}

/// Why a message cannot change a key.
#[derive(Debug, thiserror::Error)]
pub(super) enum UnfitMessage {
    #[error("{0}")]
    Value(String),
    #[error("the message's action is not `set`, `delete` or `expire`")]
    Action,
}

#[derive(Clone, Copy)]
pub(super) enum KeyExpiry {
    Never,
    AfterMs(u64),
    /// In milliseconds since the Unix epoch.
    AtMs(u64),
}

#[derive(Clone)]
pub(super) enum KeyChange {
    Set {
        value: Bytes,
        /// The columns that the update omits because they did not change.
        omitted: Vec<Text>,
        expiry: KeyExpiry,
    },
    Delete,
    Expire(KeyExpiry),
}

impl KeyChange {
    pub(super) fn is_incomplete(&self) -> bool {
        matches!(self, Self::Set { omitted, .. } if !omitted.is_empty())
    }
}

pub(super) struct KeyMapper {
    key: MessageTextTemplate,
    action: MessageTextTemplate,
    format: OutputFormat,
    ttl_ms: Option<u64>,
    expires_at: Option<String>,
}

impl KeyMapper {
    pub(super) fn new(config: &RedisKeySinkConfig) -> Self {
        Self {
            key: MessageTextTemplate::lenient(&config.key),
            action: MessageTextTemplate::lenient(&config.action),
            format: config.format,
            ttl_ms: config.ttl_ms,
            expires_at: config.expires_at.clone(),
        }
    }

    /// Returns the keys that a message changes: its own, and the one that its row had before.
    pub(super) fn changes(
        &self,
        message: &Message,
    ) -> Result<Vec<(Text, KeyChange)>, UnfitMessage> {
        let context = TemplateMessageContext::new(message, self.expires_at.as_deref());
        let key = self.key.render(&context).map_err(UnfitMessage::Value)?;

        let change = match self.action(message, &context)? {
            KeyAction::Delete => KeyChange::Delete,
            KeyAction::Expire => KeyChange::Expire(self.expiry(&context)?),
            KeyAction::Set => KeyChange::Set {
                value: self.format.body(message),
                omitted: self.omitted_columns(message),
                expiry: self.expiry(&context)?,
            },
        };

        let abandoned = self
            .previous_key(message)
            .filter(|previous| *previous != key);
        let mut changes: Vec<_> = abandoned
            .map(|key| (key, KeyChange::Delete))
            .into_iter()
            .collect();
        changes.push((key, change));
        Ok(changes)
    }

    fn action(
        &self,
        message: &Message,
        context: &TemplateMessageContext<'_>,
    ) -> Result<KeyAction, UnfitMessage> {
        if message.operation == Operation::Delete {
            return Ok(KeyAction::Delete);
        }
        let name = self.action.render(context).map_err(UnfitMessage::Value)?;
        KeyAction::parse(&name).ok_or(UnfitMessage::Action)
    }

    fn expiry(&self, context: &TemplateMessageContext<'_>) -> Result<KeyExpiry, UnfitMessage> {
        if self
            .expires_at
            .as_ref()
            .is_some_and(|path| context.field(path).is_some())
        {
            // Redis refuses a time that is not positive. Any past time removes the key.
            let time_ms = context.time_ms().map_err(UnfitMessage::Value)?;
            return Ok(KeyExpiry::AtMs(time_ms.max(1).unsigned_abs()));
        }
        Ok(self.ttl_ms.map_or(KeyExpiry::Never, KeyExpiry::AfterMs))
    }

    fn omitted_columns(&self, message: &Message) -> Vec<Text> {
        let Some(row) = message
            .row()
            .filter(|_| self.format == OutputFormat::Payload)
        else {
            return Vec::new();
        };
        row.unchanged()
            .iter()
            .filter_map(|index| row.shape().columns().get(usize::from(*index)))
            .map(|column| column.name.clone())
            .collect()
    }

    /// Returns the key of an update's old row, if the source sent the columns that form it.
    fn previous_key(&self, message: &Message) -> Option<Text> {
        let before = message
            .before
            .clone()
            .filter(|_| message.operation == Operation::Update)?;
        let mut previous = message.clone();
        previous.payload = before.into();
        self.key
            .render(&TemplateMessageContext::new(&previous, None))
            .ok()
    }
}

/// The one command that has the effect of all changes of a key.
pub(super) enum KeyWrite {
    Set(Bytes, KeyExpiry),
    Delete,
    Expire(KeyExpiry),
}

impl KeyWrite {
    /// Combines changes in order. `stored` is the key's value, if an incomplete change needs it.
    pub(super) fn combine(stored: Option<&Bytes>, changes: Vec<KeyChange>) -> Self {
        let mut write = Self::Expire(KeyExpiry::Never);
        for change in changes {
            write = match (change, write) {
                (KeyChange::Delete, _) | (KeyChange::Expire(_), Self::Delete) => Self::Delete,
                (KeyChange::Expire(expiry), Self::Set(value, _)) => Self::Set(value, expiry),
                (KeyChange::Expire(expiry), Self::Expire(_)) => Self::Expire(expiry),
                (
                    KeyChange::Set {
                        value,
                        omitted,
                        expiry,
                    },
                    earlier,
                ) => {
                    let previous = match &earlier {
                        Self::Set(previous, _) => Some(previous),
                        Self::Expire(_) => stored,
                        Self::Delete => None,
                    };
                    // I12: a cache may miss, but must not hold a part of a row.
                    complete(value, &omitted, previous)
                        .map_or(Self::Delete, |value| Self::Set(value, expiry))
                }
            };
        }
        write
    }

    /// Returns whether the command's reply proves that it has changed the key.
    pub(super) fn has_changed(&self, reply: &RespValue) -> bool {
        match self {
            // The server need not store a value whose time has passed.
            Self::Set(_, expiry) => !matches!(expiry, KeyExpiry::AtMs(_)),
            Self::Delete | Self::Expire(_) => *reply == RespValue::Int(1),
        }
    }

    pub(super) fn encode(&self, key: &str, commands: &mut RedisPipeline) {
        match self {
            Self::Delete => commands.cmd("DEL").arg(key),
            Self::Set(value, expiry) => {
                let command = commands.cmd("SET").arg(key).arg(value);
                match *expiry {
                    KeyExpiry::Never => command,
                    KeyExpiry::AfterMs(ms) => command.arg("PX").number(ms),
                    KeyExpiry::AtMs(ms) => command.arg("PXAT").number(ms),
                }
            }
            Self::Expire(KeyExpiry::Never) => commands.cmd("PERSIST").arg(key),
            Self::Expire(KeyExpiry::AfterMs(ms)) => commands.cmd("PEXPIRE").arg(key).number(*ms),
            Self::Expire(KeyExpiry::AtMs(ms)) => commands.cmd("PEXPIREAT").arg(key).number(*ms),
        };
    }
}

/// Returns a row with the omitted columns of its previous value, or `None` if that lacks one.
fn complete(row: Bytes, omitted: &[Text], previous: Option<&Bytes>) -> Option<Bytes> {
    if omitted.is_empty() {
        return Some(row);
    }

    let previous = parse_json(previous?).ok()?;
    let mut completed = parse_json(&row).ok()?;
    let fields = completed.as_object_mut()?;
    for name in omitted {
        fields.insert(name.to_string(), previous.get(&**name)?.clone());
    }
    Some(completed.to_string().into())
}
