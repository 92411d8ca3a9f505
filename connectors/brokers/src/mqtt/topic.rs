//! Topic names for publishing, optionally with placeholders filled from the message, and topic
//! filters for subscribing.

use hermod_connectors_kit::text::template::TopicNameTemplate;
use hermod_sdk::Message;
use mqttbytes_core::{has_wildcards, valid_filter, valid_topic};

/// The topic that messages are published to.
#[derive(Clone, Debug)]
pub(crate) struct MqttTopicTemplate(TopicNameTemplate);

impl MqttTopicTemplate {
    /// Parses a topic template.
    pub(crate) fn parse(text: &str) -> Result<Self, String> {
        let template = TopicNameTemplate::parse(text)?;
        if !is_topic(&template.example()) {
            return Err(format!(
                "`{text}` is not a valid topic name. Use a name such as `orders/new` or `orders/{{table}}`"
            ));
        }
        Ok(Self(template))
    }

    /// Returns the topic if it is the same for every message.
    pub(crate) fn fixed(&self) -> Option<&str> {
        self.0.fixed()
    }

    /// Returns the topic for a message, or the reason it is invalid.
    pub(crate) fn topic(&self, message: &Message) -> Result<String, String> {
        if let Some(fixed) = self.0.fixed() {
            return Ok(fixed.to_owned());
        }
        let topic = self.0.render(message, "topic")?;
        if !is_topic(&topic) {
            return Err(format!("`{topic}` is not a valid topic name"));
        }
        // Message content must not be able to address the broker's control topics.
        if topic.starts_with('$') && !self.0.text().starts_with('$') {
            return Err(format!("`{topic}` is reserved for the broker"));
        }
        Ok(topic)
    }
}

fn is_mqtt_string(text: &str) -> bool {
    !text.is_empty() && u16::try_from(text.len()).is_ok() && !text.contains('\0')
}

fn is_topic(text: &str) -> bool {
    is_mqtt_string(text) && valid_topic(text)
}

/// Returns whether `text` is a valid topic filter. `+` matches one level, `#` matches all remaining
/// levels, and `$share/GROUP/` delivers each message to one member of a group.
pub(crate) fn is_filter(text: &str) -> bool {
    let filter = match text
        .strip_prefix("$share/")
        .map(|rest| rest.split_once('/'))
    {
        Some(Some((group, filter))) if !group.is_empty() && !has_wildcards(group) => filter,
        Some(_) => return false,
        None => text,
    };
    is_mqtt_string(text) && valid_filter(filter)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fills_placeholders_and_rejects_reserved_topics() {
        let topic = |template: &str, table: &'static str| {
            let message = Message::new("1", "").with_table(table);
            MqttTopicTemplate::parse(template).unwrap().topic(&message)
        };
        assert_eq!(
            topic("cdc/{table}/{operation}", "a/b").unwrap(),
            "cdc/a/b/event"
        );
        assert_eq!(topic("$own/{table}", "$x").unwrap(), "$own/$x");
        for (template, table, reason) in [
            ("x/{table}", "", "the message has no {table} for its topic"),
            ("x/{table}", "a+", "`x/a+` is not a valid topic name"),
            ("{table}", "$SYS/x", "`$SYS/x` is reserved for the broker"),
        ] {
            assert_eq!(topic(template, table).unwrap_err(), reason);
        }
        for text in ["", "a/+", "a/#", "a\0", "a/{column}", "a/{table"] {
            assert!(MqttTopicTemplate::parse(text).is_err(), "{text}");
        }
    }

    #[test]
    fn validates_wildcards_and_shared_subscriptions() {
        for text in [
            "a",
            "a/+/b",
            "#",
            "a/#",
            "/",
            "$share/g/a/#",
            "$SYS/#",
            "a b",
        ] {
            assert!(is_filter(text), "{text}");
        }
        for text in [
            "",
            "a#",
            "a/#/b",
            "a+/b",
            "$share/g",
            "$share//a",
            "$share/+/a",
            "$share/g/",
            "a\0",
        ] {
            assert!(!is_filter(text), "{text}");
        }
    }
}
