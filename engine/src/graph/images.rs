//! Modifies a message's payload and its before image together, so that the before image cannot
//! expose what was removed from the payload.

use hermod_sdk::{Message, Operation, Payload, PayloadModifyError, TransformError};
use serde_json::Value;

/// Applies a change to the payload and to the before image, separately. An absent image is skipped.
pub(super) fn change(
    message: &mut Message,
    change: impl Fn(&mut Value, &str) -> Result<(), TransformError>,
) -> Result<(), TransformError> {
    if let Some(before) = &mut message.before
        && before.trim_ascii() != b"null"
    {
        let mut image = Payload::from(before.clone());
        let what = "before image";
        change(parse_mut(&mut image, what)?, what)?;
        *before = image.bytes();
    }
    if message.operation != Operation::Delete || !message.payload.is_empty() {
        let what = "payload";
        change(parse_mut(&mut message.payload, what)?, what)?;
    }
    Ok(())
}

pub(super) fn parse_mut<'a>(
    image: &'a mut Payload,
    what: &str,
) -> Result<&'a mut Value, TransformError> {
    let to_error = |error: PayloadModifyError| TransformError::new(error_message(what, &error));
    image.value_mut().map_err(to_error)
}

fn error_message(what: &str, error: &PayloadModifyError) -> String {
    match error {
        PayloadModifyError::NotJson(error) if error.is_too_large() => error.to_string(),
        PayloadModifyError::NotJson(error) => {
            let (line, column) = (error.0.line(), error.0.column());
            format!("{what} is not JSON (line {line}, column {column})")
        }
        PayloadModifyError::KeyTwice { pointer } => format!(
            "key `{pointer}` in the {what} is duplicated or cannot be preserved, so its fields \
             cannot be modified"
        ),
    }
}

/// Fails unless the image is a JSON object.
pub(super) fn ensure_object(image: &Value, what: &str) -> Result<(), TransformError> {
    let found = match image {
        Value::Object(_) => return Ok(()),
        Value::Array(_) => "an array",
        _ => "a scalar",
    };
    Err(TransformError::new(format!(
        "{what} is {found}, not a JSON object, so it has no fields"
    )))
}

/// Exposes the before image of a deleted row as the payload, for read-only steps.
pub(super) fn expose_deleted_row(message: &mut Message) {
    if message.operation == Operation::Delete
        && message.payload.is_empty()
        && let Some(before) = message.before.take()
    {
        message.payload = before.into();
    }
}
