//! Collection names, optionally with placeholders that are filled from the message.

use hermod_connectors_kit::text::interpolation::{MessageTextTemplate, TemplateMessageContext};
use hermod_sdk::Text;

/// Maximum name length, including the database name.
///
/// Source: "MongoDB Limits and Thresholds" in the MongoDB manual.
const BYTES_MAX: usize = 255;

/// Parses a collection name template.
pub(crate) fn parse(text: &str) -> Result<MessageTextTemplate, String> {
    let template = MessageTextTemplate::parse(text)?;
    if template.has_id() {
        return Err(
            "must not contain `{id}`, because one collection per message would overload the \
             server. Use `{id}` in `id`"
                .to_owned(),
        );
    }
    if !is_valid_name(&template.with_placeholders_as("x")) {
        return Err(format!(
            "`{text}` is not a valid collection name. Use a name such as `orders` or `{{table}}`"
        ));
    }
    Ok(template)
}

/// Returns the collection for a message, or the reason the name is invalid.
pub(crate) fn render(
    template: &MessageTextTemplate,
    context: &TemplateMessageContext<'_>,
) -> Result<Text, String> {
    if let Some(fixed) = template.fixed() {
        return Ok(fixed.clone());
    }
    let name = template.render(context)?;
    if is_valid_name(&name) {
        return Ok(name);
    }
    Err(format!("`{name}` is not a valid collection name"))
}

/// The prefix `system.` is reserved for the server.
fn is_valid_name(name: &str) -> bool {
    !name.is_empty()
        && name.len() <= BYTES_MAX
        && !name.contains(['$', '\0'])
        && !name.starts_with("system.")
        && !name.starts_with('.')
        && !name.ends_with('.')
}

#[cfg(test)]
mod tests {
    use hermod_sdk::Message;

    use super::*;

    #[test]
    fn renders_only_valid_collection_names() {
        let name = |text: &str, table: &str| {
            let message = Message::new("1", "{}").with_table(table.to_owned());
            let name = render(&parse(text)?, &TemplateMessageContext::new(&message, None))?;
            Ok::<_, String>(name.to_string())
        };
        assert_eq!(name("{table}", "Orders").as_deref(), Ok("Orders"));
        assert_eq!(name("shop.{table}", "a b").as_deref(), Ok("shop.a b"));
        for table in ["system.users", "a$b", "..", "a."] {
            assert!(name("{table}", table).is_err(), "{table}");
        }
        for text in ["", "system.js", "a$", "{id}", "{what}"] {
            assert!(parse(text).is_err(), "{text}");
        }
    }
}
