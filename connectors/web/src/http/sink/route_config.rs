//! The options with which a message shapes its request, and their validation.

use hermod_connectors_kit::text::interpolation::MessageTextTemplate;
use hermod_sdk::{ConfigProblems, Secret};
use reqwest::{Method, header::HeaderName};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use url::Url;

use super::{config::HttpOptions, signature};
use crate::http::escape::{check_segments, is_transport_header, parse_method};

/// The request for one kind of change.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct HttpRoute {
    /// The method. Defaults to `DELETE` for deletes and to `PATCH` for updates.
    #[serde(default)]
    #[schemars(extend("x-role" = ["template"]))]
    pub method: Option<String>,
    /// The path and query to append to `url`. Defaults to the sink's `path`.
    #[serde(default)]
    #[schemars(extend("x-role" = ["destination", "template", "url_path"]))]
    pub path: Option<String>,
}

fn has_placeholders(text: &str) -> bool {
    MessageTextTemplate::lenient(text).fixed().is_none()
}

/// Returns a URL with a word for each placeholder, and reports one that is outside its path and
/// query.
pub(super) fn example_url(text: &str, problems: &mut ConfigProblems) -> String {
    let template = MessageTextTemplate::lenient(text);
    if template.fixed().is_some() || Secret::new(text).literal().is_none() {
        return text.to_owned();
    }

    // I10: whatever changes with the placeholders, apart from the path and query, is the address.
    let [first, second] = ["1", "2"].map(|value| {
        let mut url = Url::parse(&template.with_placeholders_as(value)).ok()?;
        url.set_path("");
        url.set_query(None);
        Some(url)
    });
    if first != second {
        problems.add(
            "/url",
            "can have placeholders only in its path and query; the host never comes from a message",
        );
    }

    let example = template.with_placeholders_as("1");
    if let Err(error) = check_segments(&example) {
        problems.add("/url", error.to_string());
    }
    example
}

pub(super) fn check_routes(options: &HttpOptions, problems: &mut ConfigProblems) {
    let default = HttpRoute {
        method: options.method.clone(),
        path: options.path.clone(),
    };
    let routes = [
        ("", Some(&default)),
        ("/on_update", options.on_update.as_ref()),
        ("/on_delete", options.on_delete.as_ref()),
    ];
    for (pointer, route) in routes {
        if let Some(route) = route {
            check_route(pointer, route, problems);
        }
    }

    // A `DELETE` of the collection's own URL removes every document in many services.
    if let Some(route) = &options.on_delete {
        let method = route
            .method
            .as_deref()
            .map_or(Ok(Method::DELETE), parse_method);
        let path = route.path.as_ref().or(options.path.as_ref());
        let names_row = path
            .into_iter()
            .chain([&options.requests.url])
            .any(|text| MessageTextTemplate::lenient(text).names_row());
        if method.is_ok_and(|method| method == Method::DELETE) && !names_row {
            problems.add(
                "/on_delete/path",
                "must say which row to delete, as in `/{payload.id}`",
            );
        }
    }
}

fn check_route(pointer: &str, route: &HttpRoute, problems: &mut ConfigProblems) {
    if let Some(method) = route
        .method
        .as_deref()
        .filter(|text| !has_placeholders(text))
        && parse_method(method).is_err()
    {
        problems.add(
            format!("{pointer}/method"),
            "must be `GET`, `POST`, `PUT`, `PATCH`, `DELETE` or a placeholder",
        );
    }

    if let Some(path) = &route.path {
        let example = MessageTextTemplate::lenient(path).with_placeholders_as("1");
        let pointer = format!("{pointer}/path");
        if let Err(error) = check_segments(&example) {
            problems.add(pointer, error.to_string());
        } else if example.contains('#') {
            problems.add(pointer, "must not contain `#`. Write it as `%23`");
        }
    }
}

/// Checks what `headers` may and must take from the message.
pub(super) fn check_header(name: &str, value: &Secret, problems: &mut ConfigProblems) {
    let Ok(header) = HeaderName::from_bytes(name.as_bytes()) else {
        return;
    };
    let pointer = format!("/headers/{}", name.replace('~', "~0"));
    let is_from_message = value.literal().is_some_and(has_placeholders);

    if is_from_message && is_transport_header(&header) {
        problems.add(pointer, format!("`{header}` cannot come from a message"));
    } else if !is_from_message && header == "idempotency-key" {
        problems.add(
            pointer,
            "must differ between messages, or the service drops all but the first. Use a \
             placeholder such as `{payload.id}`",
        );
    }
}

pub(super) fn check_forwarded(patterns: &[String], problems: &mut ConfigProblems) {
    for (index, pattern) in patterns.iter().enumerate() {
        let name = pattern.strip_suffix('*').unwrap_or(pattern);
        let message = match HeaderName::from_bytes(name.as_bytes()) {
            Ok(header) if is_transport_header(&header) => "cannot come from a message",
            Ok(_) if !name.contains('*') => continue,
            _ => "must be a header's name, or the start of one and a `*`, as in `X-GitHub-*`",
        };
        problems.add(format!("/forward_headers/{index}"), message);
    }
}

pub(super) fn check_signing(options: &HttpOptions, problems: &mut ConfigProblems) {
    let secrets = [
        ("/signing_secret", &options.signing_secret),
        ("/previous_signing_secret", &options.previous_signing_secret),
    ];
    for (pointer, secret) in secrets {
        if let Some(Err(error)) = secret
            .as_ref()
            .and_then(Secret::literal)
            .map(signature::key)
        {
            problems.add(pointer, error.to_string());
        }
    }

    if options.signing_secret.is_none() {
        if options.previous_signing_secret.is_some() {
            problems.add(
                "/signing_secret",
                "is missing; `previous_signing_secret` needs it",
            );
        }
        return;
    }

    if options.compression.content_encoding().is_some() {
        problems.add(
            "/compression",
            "cannot be combined with `signing_secret`, because receivers differ in which body they verify",
        );
    }
    for (name, value) in &options.requests.headers {
        let is_valid = match name.to_ascii_lowercase().as_str() {
            signature::ID => value.literal().is_some_and(has_placeholders),
            signature::TIMESTAMP | signature::SIGNATURE => false,
            _ => true,
        };
        if !is_valid {
            problems.add(
                format!("/headers/{name}"),
                "is part of the signature; only `webhook-id` can be set, with a placeholder",
            );
        }
    }
}
