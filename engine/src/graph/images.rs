//! Modifies a message's payload and its before image together, so that the before image cannot
//! expose what was removed from the payload.

use hermod_sdk::{
    Message, Operation, Payload, PayloadModifyError, TransformError, TransformOutputs,
};
use serde_json::Value;

/// Applies a change to the payload and to the before image, separately. An absent image is skipped.
/// Emits the changed message.
pub(super) fn change_and_emit(
    mut message: Message,
    outputs: &mut TransformOutputs,
    modify: impl Fn(&mut Value, &str) -> Result<(), TransformError>,
) -> Result<(), TransformError> {
    if let Some(before) = &mut message.before
        && before.trim_ascii() != b"null"
    {
        let mut image = Payload::from(before.clone());
        let image_name = "before image";
        modify(parse_mut(&mut image, image_name)?, image_name)?;
        *before = image.bytes();
    }
    if message.operation != Operation::Delete || !message.payload.is_empty() {
        let image_name = "payload";
        modify(parse_mut(&mut message.payload, image_name)?, image_name)?;
    }
    outputs.push(message);
    Ok(())
}

pub(super) fn parse_mut<'a>(
    image: &'a mut Payload,
    image_name: &str,
) -> Result<&'a mut Value, TransformError> {
    image
        .value_mut()
        .map_err(|error| TransformError::new(error_message(image_name, &error)))
}

fn error_message(image_name: &str, error: &PayloadModifyError) -> String {
    match error {
        PayloadModifyError::NotJson(error) if error.is_too_large() => error.to_string(),
        PayloadModifyError::NotJson(error) => {
            let (line, column) = (error.0.line(), error.0.column());
            format!("{image_name} is not JSON (line {line}, column {column})")
        }
        PayloadModifyError::KeyTwice { pointer } => format!(
            "key `{pointer}` in the {image_name} is duplicated or cannot be preserved, so its fields \
             cannot be modified"
        ),
    }
}

/// Fails unless the image is a JSON object.
pub(super) fn ensure_object(image: &Value, image_name: &str) -> Result<(), TransformError> {
    let actual = match image {
        Value::Object(_) => return Ok(()),
        Value::Array(_) => "an array",
        _ => "a scalar",
    };
    Err(TransformError::new(format!(
        "{image_name} is {actual}, not a JSON object, so it has no fields"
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

/// Fails a message with the text of an error.
pub(super) fn to_error(error: impl std::fmt::Display) -> TransformError {
    TransformError::new(error.to_string())
}
