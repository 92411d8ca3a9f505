//! Subject templates and validation.

use async_nats::Subject;
use hermod_connectors_kit::text::template::TopicNameTemplate;
use hermod_sdk::Message;

/// A template for the subject that messages are published to.
#[derive(Clone, Debug)]
pub(crate) struct NatsSubjectRoute {
    template: TopicNameTemplate,
    /// The subject, if the template has no placeholders.
    fixed: Option<Subject>,
}

impl NatsSubjectRoute {
    /// Parses a subject template.
    pub(crate) fn parse(text: &str) -> Result<Self, String> {
        let template = TopicNameTemplate::parse(text)?;
        if !is_subject(&template.example()) {
            return Err(format!(
                "`{text}` is not a valid subject to publish to. Use a form such as `orders.new` \
                 or `orders.{{table}}`"
            ));
        }
        if ["$JS", "$SYS"].contains(&first_token(text)) {
            return Err(format!(
                "`{text}` is a reserved subject: the server treats messages sent to it as commands"
            ));
        }
        Ok(Self {
            fixed: template.fixed().map(Subject::from),
            template,
        })
    }

    /// Returns the subject if it is the same for all messages.
    pub(crate) fn fixed(&self) -> Option<&str> {
        self.fixed.as_deref()
    }

    /// Returns the subject for a message, or the reason it is invalid.
    pub(crate) fn subject(&self, message: &Message) -> Result<Subject, String> {
        if let Some(fixed) = &self.fixed {
            return Ok(fixed.clone());
        }
        let subject = self.template.render(message, "subject")?;
        if !is_subject(&subject) {
            return Err(format!("`{subject}` is not a valid subject to publish to"));
        }
        // Message content must not be able to issue server commands or forge replies.
        let root = first_token(&subject);
        let is_special = root.starts_with('$') || root == "_INBOX";
        if is_special && root != first_token(self.template.text()) {
            return Err(format!("`{subject}` is a reserved subject"));
        }
        Ok(subject.into())
    }
}

fn first_token(subject: &str) -> &str {
    subject.split('.').next().unwrap_or_default()
}

/// Returns whether a subject is valid for publishing: all tokens are non-empty and free of
/// whitespace and wildcards.
///
/// Source: NATS documentation, "Subject-Based Messaging".
fn is_subject(text: &str) -> bool {
    let is_token = |token: &str| {
        let is_invalid = |c: char| c.is_whitespace() || c.is_control() || c == '*' || c == '>';
        !token.is_empty() && !token.contains(is_invalid)
    };
    text.split('.').all(is_token)
}

/// Returns whether a subject is valid for subscribing, where `*` matches one token and `>` all
/// remaining ones.
pub(crate) fn is_filter(text: &str) -> bool {
    let text = text.strip_suffix(".>").unwrap_or(text);
    text == ">"
        || text
            .split('.')
            .all(|token| token == "*" || is_subject(token))
}

/// Returns whether a filter, which may have wildcards, selects a subject.
pub(crate) fn filter_matches(filter: &str, subject: &str) -> bool {
    let mut tokens = subject.split('.');
    for expected in filter.split('.') {
        match tokens.next() {
            Some(_) if expected == ">" => return true,
            Some(token) if expected == "*" || expected == token => {}
            _ => return false,
        }
    }
    tokens.next().is_none()
}

/// Returns the subject of a workflow's remote buffer.
pub(crate) fn buffer_subject(prefix: &str, workflow: &str) -> String {
    // Workflow IDs contain neither `=` nor any character that is invalid in a subject.
    format!("{prefix}.{}", workflow.replace('.', "="))
}

#[cfg(test)]
mod tests {
    use hermod_sdk::Operation;

    use super::*;

    #[test]
    fn fills_placeholders_from_message() {
        let route = NatsSubjectRoute::parse("cdc.{schema}.{table}.{operation}").unwrap();
        let mut message = Message::new("1", "").with_operation(Operation::Update);
        message.schema = "shop".into();
        message.table = "{key}".into();
        let subject = |message: &Message| route.subject(message).unwrap().to_string();
        assert_eq!(subject(&message), "cdc.shop.{key}.update");
        assert_eq!(route.fixed(), None);
        message.table = "a.b".into();
        assert_eq!(subject(&message), "cdc.shop.a.b.update");
        for (table, reason) in [
            ("", "the message has no {table} for its subject"),
            ("a b", "`cdc.shop.a b.update` is not a valid subject"),
            ("a.>", "`cdc.shop.a.>.update` is not a valid subject"),
            ("a.", "`cdc.shop.a..update` is not a valid subject"),
        ] {
            message.table = table.into();
            let error = route.subject(&message).unwrap_err();
            assert!(error.starts_with(reason), "{error}");
        }
    }

    #[test]
    fn message_cannot_target_reserved_subjects() {
        let subject = |template: &str, table: &'static str| {
            let message = Message::new("1", "").with_table(table);
            let subject = NatsSubjectRoute::parse(template).unwrap().subject(&message);
            subject.map(|subject| subject.to_string())
        };
        for (template, table) in [
            ("{table}", "$JS.API.STREAM.DELETE.orders"),
            ("${table}.x", "JS.API.STREAM.PURGE"),
            ("{table}.x", "_INBOX.a"),
        ] {
            let error = subject(template, table).unwrap_err();
            assert!(error.ends_with("is a reserved subject"), "{error}");
        }
        let allowed = subject("$KV.tables.{table}", "$JS.x").unwrap();
        assert_eq!(allowed, "$KV.tables.$JS.x");
        assert!(NatsSubjectRoute::parse("$JS.API.STREAM.DELETE.{table}").is_err());
    }

    #[test]
    fn rejects_invalid_subjects_when_parsing() {
        assert_eq!(
            NatsSubjectRoute::parse("orders.new").unwrap().fixed(),
            Some("orders.new")
        );
        for text in [
            "",
            "a..b",
            "a.*",
            "a.>",
            "a b",
            "a.{column}",
            "a.{table",
            "a.}",
        ] {
            assert!(NatsSubjectRoute::parse(text).is_err(), "{text}");
        }
        for text in [">", "a", "a.*", "a.*.c", "a.>", "*.>"] {
            assert!(is_filter(text), "{text}");
        }
        for text in ["", "a.", "a.>.b", "a b", ".>"] {
            assert!(!is_filter(text), "{text}");
        }
    }
}
