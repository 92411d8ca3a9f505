//! Hides the paths and queries of URLs from Viewers, because they often hold a token (I10).

use hermod_model::document::{ConnectorRef, StepRef, WorkflowRef};
use hermod_sdk::{OptionRole, OptionRoles};
use serde_json::{Map, Value};

use super::{
    connector_kind::config_schema, context::ApiContext, request::ApiRequest,
    request::may_see_payloads,
};
use crate::platform::ConnectorDirection;

const HIDDEN: &str = "(hidden)";

const WEB_SCHEMES: [&str; 4] = ["http", "https", "ws", "wss"];

/// Text for people, which may link to a runbook.
const PROSE_KEYS: [&str; 4] = ["name", "label", "description", "notes"];

/// Hides them in a source, sink or named connection, unless the caller could change it anyway.
pub(super) fn hide_in_connector(
    context: &ApiContext,
    request: &ApiRequest,
    direction: ConnectorDirection,
    document: &mut Map<String, Value>,
) {
    if may_see_payloads(request) {
        return;
    }

    let roles = OptionRoles::of_all(config_schema(context, direction, document));
    if let Some(config) = ConnectorRef::config_mut(document) {
        for pointer in roles.pointers(OptionRole::UrlPath) {
            config.pointer_mut(pointer).into_iter().for_each(hide);
        }
    }
    shorten_urls_in(document);
}

/// Hides them in a workflow's steps and settings, along with a lookup's header values.
pub(super) fn hide_in_workflow(document: &mut Map<String, Value>) {
    for step in WorkflowRef::steps_mut(document) {
        if StepRef::from(&*step).kind() == "lookup" {
            step.pointer_mut("/config/path").into_iter().for_each(hide);
            if let Some(Value::Object(headers)) = step.pointer_mut("/config/headers") {
                headers.values_mut().for_each(hide);
            }
        }
    }
    shorten_urls_in(document);
}

fn hide(value: &mut Value) {
    if value.is_string() {
        *value = HIDDEN.into();
    }
}

fn shorten_urls_in(fields: &mut Map<String, Value>) {
    for (key, value) in fields {
        if !PROSE_KEYS.contains(&key.as_str()) {
            shorten_urls(value);
        }
    }
}

fn shorten_urls(value: &mut Value) {
    match value {
        Value::Object(fields) => shorten_urls_in(fields),
        Value::Array(items) => items.iter_mut().for_each(shorten_urls),
        Value::String(text) => {
            if let Some(shortened) = without_path(text) {
                *text = shortened;
            }
        }
        _ => {}
    }
}

/// Returns a web URL without what follows its host, or `None` if there is nothing to hide.
fn without_path(text: &str) -> Option<String> {
    let (scheme, rest) = text.trim_start().split_once(':')?;
    if !WEB_SCHEMES.contains(&scheme.to_ascii_lowercase().as_str()) {
        return None;
    }

    // URL parsers accept any number of slashes here.
    let rest = rest.trim_start_matches(['/', '\\']);
    let (host, path) = rest.split_at(rest.find(['/', '\\', '?', '#'])?);
    (path != "/").then(|| format!("{scheme}://{host}/{HIDDEN}"))
}
