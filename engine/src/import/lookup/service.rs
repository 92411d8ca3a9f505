//! The `api_lookup` transformation, which queries an HTTP service.

use serde_json::{Value, json};

use super::{ParameterizedTemplate, base_config};
use crate::import::{
    connector, context::ImportContext, fragment::GraphFragment, settings::LegacyConfig,
};
use crate::plan::text_of;

/// Creates a `lookup` step and the HTTP source that it queries.
pub(in crate::import) fn service(
    settings: LegacyConfig<'_>,
    pointer: &str,
    context: &mut ImportContext<'_>,
) -> Result<GraphFragment, String> {
    let (url, to) = (settings.text("url"), settings.path("targetField"));
    if url.is_empty() || to.is_empty() {
        return Err(
            "`url` or `targetField` is missing, so the step adds nothing in Go Hermod; a `lookup` \
         step needs `source`, `keys` and `to`"
                .to_owned(),
        );
    }
    let is_get = matches!(
        settings.text("method").to_ascii_uppercase().as_str(),
        "" | "GET"
    );
    if !is_get || !settings.text("body").is_empty() {
        return Err("a `lookup` step supports only GET requests without a body".to_owned());
    }
    let mut config = base_config(settings, pointer, context);
    let mut source = configure_request(settings, &url, &mut config)?;
    let headers = pairs(settings, "headers")?;
    if headers.iter().any(|(_, value)| value.contains("{{")) {
        return Err(
            "headers cannot contain placeholders; they must be the same for every message"
                .to_owned(),
        );
    }
    if !headers.is_empty() {
        source["headers"] = constant_values(headers);
    }
    let secret = |key: &str| connector::reference(&settings.text(key));
    let auth = match settings.text("authType").as_str() {
        "basic" => Some(
            json!({"type": "basic", "username": settings.text("username"), "password": secret("password")}),
        ),
        "bearer" => Some(json!({"type": "bearer", "token": secret("token")})),
        _ => None,
    };
    if let Some(auth) = auth {
        source["auth"] = auth;
    }
    let response_path = settings.text("responsePath");
    if !matches!(response_path.as_str(), "" | ".") {
        source["data_path"] = response_path.into();
        source["data_optional"] = true.into();
    }
    let id = connector::id(&format!("{}-service", context.node));
    context
        .lookups
        .add(json!({"id": id, "type": "http", "config": source}));
    config["source"] = id.into();
    Ok(GraphFragment::single("lookup", config))
}

/// Configures the lookup keys from the placeholders in the URL or query parameters, and returns the
/// source with the constant part of the URL.
fn configure_request(
    settings: LegacyConfig<'_>,
    url: &str,
    config: &mut Value,
) -> Result<Value, String> {
    let host_start = url.find("://").map_or(0, |offset| offset + 3);
    let host_end = url[host_start..]
        .find(['/', '?'])
        .map_or(url.len(), |offset| host_start + offset);
    let (address, path) = url.split_at(host_end);
    if address.contains("{{") {
        return Err("the host cannot vary per message. Use a fixed host in the URL".to_owned());
    }
    let parameterized = ParameterizedTemplate::parse(path, |number| format!("{{{number}}}"))?;
    let (templated, constant): (Vec<_>, Vec<_>) = pairs(settings, "queryParams")?
        .into_iter()
        .partition(|(_, value)| value.contains("{{"));
    let mut source = json!({"url": url});
    if parameterized.keys.is_empty() {
        let (mut names, mut keys) = (Vec::new(), Vec::new());
        for (name, value) in templated {
            let mut parameter = ParameterizedTemplate::parse(&value, |_| String::new())?;
            let key = parameter
                .keys
                .pop()
                .filter(|_| parameter.text.is_empty() && parameter.keys.is_empty());
            keys.push(
                key.ok_or_else(|| format!("parameter `{name}` must consist of a single field"))?,
            );
            names.push(name);
        }
        config["by"] = names.into();
        config["keys"] = keys.into();
    } else if templated.is_empty() {
        source["url"] = address.into();
        config["path"] = parameterized.text.into();
        config["keys"] = parameterized.keys.into();
    } else {
        return Err(
            "both the URL and the parameters contain placeholders. Put them all in `path`, for \
         example `/users/{1}?shop={2}`"
                .to_owned(),
        );
    }
    if !constant.is_empty() {
        source["parameters"] = constant_values(constant);
    }
    Ok(source)
}

fn constant_values(pairs: Vec<(String, String)>) -> Value {
    let pairs = pairs
        .into_iter()
        .map(|(name, value)| (name, Value::from(connector::reference(&value))));
    pairs.collect()
}

/// Returns the name-value pairs of the object at `key`.
fn pairs(settings: LegacyConfig<'_>, key: &str) -> Result<Vec<(String, String)>, String> {
    match settings.json(key) {
        Some(Value::Object(pairs)) => Ok(pairs
            .iter()
            .map(|(name, value)| (name.clone(), text_of(value)))
            .collect()),
        None if settings.text(key).is_empty() => Ok(Vec::new()),
        _ => Err(format!("`{key}` must be an object of names and values")),
    }
}
