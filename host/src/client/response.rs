//! Decodes the responses of nodes of any version, and tells the user where that is inexact.

use std::{
    collections::BTreeSet,
    sync::{Mutex, PoisonError},
};

use hermod_api::ErrorCode;
use hermod_model::decode::{Decoded, Misfit, decode};
use schemars::JsonSchema;
use serde::de::DeserializeOwned;
use serde_json::Value;

use crate::{console::output, error::CommandError};

/// What this process has warned of. A command may poll for hours.
static REPORTED: Mutex<BTreeSet<Misfit>> = Mutex::new(BTreeSet::new());

/// Decodes a response, and warns of missing fields and unknown values.
pub fn parse<T: DeserializeOwned + JsonSchema>(response: &Value) -> Result<T, CommandError> {
    let decoded = decode_or_fail(response)?;
    decoded.misfits.into_iter().for_each(warn);
    Ok(decoded.value)
}

/// Like [`parse`], for a response that has only some of the type's fields by design.
pub fn parse_partial<T: DeserializeOwned + JsonSchema>(
    response: &Value,
) -> Result<T, CommandError> {
    let decoded = decode_or_fail(response)?;
    decoded
        .misfits
        .into_iter()
        .filter(|misfit| matches!(misfit, Misfit::Unknown(_)))
        .for_each(warn);
    Ok(decoded.value)
}

fn decode_or_fail<T: DeserializeOwned + JsonSchema>(
    response: &Value,
) -> Result<Decoded<T>, CommandError> {
    decode(response).map_err(|error| {
        CommandError::new(
            ErrorCode::Control,
            format!("cannot parse the response: {error}"),
        )
        .with_hint("use a `hermod` binary that matches the server's version")
    })
}

fn warn(misfit: Misfit) {
    let warning = match &misfit {
        Misfit::Missing(field) => {
            format!("the server reports no `{field}`, so it is shown as empty or 0")
        }
        Misfit::Unknown(value) => format!(
            "the server reports `{}`, which only a newer `hermod` shows correctly",
            output::cell(value)
        ),
    };
    if REPORTED
        .lock()
        .unwrap_or_else(PoisonError::into_inner)
        .insert(misfit)
    {
        output::error_line(format!("warning: {warning}"));
    }
}
