//! Index names, which may contain placeholders filled from the message.

use hermod_connectors_kit::text::interpolation::{MessageTextTemplate, TemplateMessageContext};
use hermod_sdk::Text;

/// Maximum length of an index name. Source: "Create index" in the Elasticsearch documentation.
const BYTES_MAX: usize = 255;

/// Parses an index name template.
pub(super) fn parse(text: &str) -> Result<MessageTextTemplate, String> {
    let template = MessageTextTemplate::parse(text)?;
    if template.has_id() {
        return Err(
            "`{id}` would create one index per message and overload the cluster. Use it in `id` instead"
                .to_owned(),
        );
    }
    let sample = template.with_placeholders_as("x");
    if sample.chars().any(char::is_uppercase) {
        return Err(format!("`{text}` must be lowercase"));
    }
    if !is_valid_name(&sample) {
        return Err(format!(
            "`{text}` is not a valid index name. Use a name such as `orders`, `{{table}}` or \
             `logs-{{yyyy.MM.dd}}`"
        ));
    }
    Ok(template)
}

/// Renders the index name for a message, or returns why it is invalid.
pub(super) fn render(
    template: &MessageTextTemplate,
    context: &TemplateMessageContext<'_>,
) -> Result<Text, String> {
    if let Some(fixed) = template.fixed() {
        return Ok(fixed.clone());
    }
    let mut name = template.render(context)?;
    if name.chars().any(char::is_uppercase) {
        name = name.to_lowercase().into();
    }
    // Message contents must not be able to select the cluster's system indexes.
    let is_hidden = name.starts_with('.') && !template.with_placeholders_as("x").starts_with('.');
    if is_hidden || !is_valid_name(&name) {
        return Err(format!("`{name}` is not a valid index name"));
    }
    Ok(name)
}

fn is_valid_name(name: &str) -> bool {
    let is_forbidden = |c: char| {
        c.is_whitespace()
            || c.is_control()
            || matches!(
                c,
                '\\' | '/' | '*' | '?' | '"' | '<' | '>' | '|' | ',' | '#' | ':'
            )
    };
    !name.is_empty()
        && name.len() <= BYTES_MAX
        && !name.starts_with(['-', '_', '+'])
        && !matches!(name, "." | "..")
        && !name.contains(is_forbidden)
}

#[cfg(test)]
mod tests {
    use hermod_sdk::Message;

    use super::*;

    #[test]
    fn renders_only_valid_index_names() {
        let name = |text: &str, table: &str| {
            let message = Message::new("1", "{}").with_table(table.to_owned());
            let name = render(&parse(text)?, &TemplateMessageContext::new(&message, None))?;
            Ok::<_, String>(name.to_string())
        };
        assert_eq!(name("{table}", "Orders").as_deref(), Ok("orders"));
        assert_eq!(
            name("shop-{table}", "a b").unwrap_err(),
            "`shop-a b` is not a valid index name"
        );
        assert_eq!(name(".own-{table}", "a").as_deref(), Ok(".own-a"));
        for table in [".kibana", "_all", "a,b", "*", "..", "<x-{now/d}>"] {
            assert!(name("{table}", table).is_err(), "{table}");
        }
    }

    #[test]
    fn rejects_invalid_template_at_parse_time() {
        for text in ["Orders", "a b", "", "_x", "logs-*", "{id}", "logs-{YYYY}"] {
            assert!(parse(text).is_err(), "{text}");
        }
    }
}
