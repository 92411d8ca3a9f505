//! Changes of what a message holds: its payload, and the image before a change, which must not stand open beside it.

use hermod_sdk::{Message, NotChangeable, Operation, Payload, TransformError};
use serde_json::Value;

/// Changes the payload of a message and the image before it in the same way, each by itself. What is gone has nothing to change.
pub(super) fn change(
    message: &mut Message,
    change: impl Fn(&mut Value, &str) -> Result<(), TransformError>,
) -> Result<(), TransformError> {
    if let Some(before) = &mut message.before
        && before.trim_ascii() != b"null"
    {
        let mut image = Payload::from(before.clone());
        let what = "image before the change";
        change(open(&mut image, what)?, what)?;
        *before = image.bytes();
    }
    if message.operation != Operation::Delete || !message.payload.is_empty() {
        let what = "payload";
        change(open(&mut message.payload, what)?, what)?;
    }
    Ok(())
}

pub(super) fn open<'a>(
    image: &'a mut Payload,
    what: &str,
) -> Result<&'a mut Value, TransformError> {
    let refused = |error: NotChangeable| TransformError::new(refusal(what, &error));
    image.value_mut().map_err(refused)
}

fn refusal(what: &str, error: &NotChangeable) -> String {
    match error {
        NotChangeable::NotJson(error) if error.is_too_large() => error.to_string(),
        NotChangeable::NotJson(error) => {
            let (line, column) = (error.0.line(), error.0.column());
            format!("{what} is not JSON (line {line}, column {column})")
        }
        NotChangeable::KeyTwice { pointer } => format!(
            "{what}'s key `{pointer}` stands twice in its object or cannot be kept, so no field can be changed"
        ),
    }
}

/// Refuses an image that has no fields.
pub(super) fn has_fields(image: &Value, what: &str) -> Result<(), TransformError> {
    let found = match image {
        Value::Object(_) => return Ok(()),
        Value::Array(_) => "a list",
        _ => "a single value",
    };
    Err(TransformError::new(format!(
        "{what} is {found} and not a JSON object, so it has no fields"
    )))
}

/// Shows a row that is deleted as it was, to nodes that only read it.
pub(super) fn show(message: &mut Message) {
    if message.operation == Operation::Delete
        && message.payload.is_empty()
        && let Some(before) = message.before.take()
    {
        message.payload = before.into();
    }
}
