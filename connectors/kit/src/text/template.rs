//! Name templates with placeholders that are filled from a message, for NATS subjects and MQTT
//! topics.

use hermod_sdk::Message;

/// Placeholders that are filled from the message.
const PLACEHOLDERS: [&str; 5] = ["{database}", "{schema}", "{table}", "{operation}", "{key}"];

/// A name, optionally with placeholders.
#[derive(Clone, Debug)]
pub struct TopicNameTemplate {
    text: String,
    has_placeholders: bool,
}

impl TopicNameTemplate {
    /// Parses a template.
    pub fn parse(text: &str) -> Result<Self, String> {
        let template = Self {
            text: text.to_owned(),
            has_placeholders: text.contains('{'),
        };
        if template.example().contains(['{', '}']) {
            return Err(format!(
                "`{text}` contains an unknown placeholder; the supported ones are `{}`",
                PLACEHOLDERS.join("`, `")
            ));
        }
        Ok(template)
    }

    /// Returns the template as configured.
    pub fn text(&self) -> &str {
        &self.text
    }

    /// Returns the name if it has no placeholders.
    pub fn fixed(&self) -> Option<&str> {
        (!self.has_placeholders).then_some(&*self.text)
    }

    /// Returns an example of a rendered name, for validation.
    pub fn example(&self) -> String {
        let substitute = |rest: String, placeholder: &&str| rest.replace(placeholder, "x");
        PLACEHOLDERS.iter().fold(self.text.clone(), substitute)
    }

    /// Renders the name for a message, or returns the reason it cannot be rendered. `name_kind` is
    /// the kind of name, such as "subject" or "topic", for use in that reason.
    pub fn render(&self, message: &Message, name_kind: &str) -> Result<String, String> {
        let key = message.key.as_deref().map(String::from_utf8_lossy);
        let values = [
            &*message.database,
            &*message.schema,
            &*message.table,
            message.operation.name(),
            key.as_deref().unwrap_or_default(),
        ];
        let mut name = String::with_capacity(self.text.len() + 32);
        let mut rest = &self.text[..];
        while let Some(index) = rest.find('{') {
            let (before, placeholder) = rest.split_at(index);
            name.push_str(before);
            // Parsing guarantees that a known placeholder starts here.
            let candidate = PLACEHOLDERS.iter().zip(values);
            for (candidate, value) in candidate {
                if let Some(remainder) = placeholder.strip_prefix(candidate) {
                    if value.is_empty() {
                        return Err(format!(
                            "the message has no {candidate} for its {name_kind}"
                        ));
                    }
                    name.push_str(value);
                    rest = remainder;
                    break;
                }
            }
        }
        name.push_str(rest);
        Ok(name)
    }
}
