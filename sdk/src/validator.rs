//! The only instantiation of `jsonschema`'s generic schema compiler in the workspace.

use jsonschema::{ValidationError, ValidationOptions, Validator};
use serde_json::Value;

/// Compiles a JSON Schema. For Hermod's own crates; not part of the public API.
///
/// `ValidationOptions::build` is generic, so every crate that calls it compiles the whole keyword
/// compiler again, which takes minutes in a release build. Call this function instead.
#[doc(hidden)]
#[inline(never)]
pub fn build_json_validator(
    options: &ValidationOptions<'_>,
    schema: &Value,
) -> Result<Validator, Box<ValidationError<'static>>> {
    options.build(schema).map_err(Box::new)
}
