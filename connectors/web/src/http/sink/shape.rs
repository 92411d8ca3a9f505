//! Works out a request's method, URL and headers from its message.

use hermod_connectors_kit::text::interpolation::{MessageTextTemplate, TemplateMessageContext};
use hermod_sdk::{
    Message, Operation, Secret,
    internal::{Placeholder, names_in_braces},
};
use reqwest::{
    Method,
    header::{HeaderMap, HeaderName},
};
use url::Url;

use super::{
    config::{HttpMethod, HttpOptions},
    route_config::HttpRoute,
};
use crate::http::escape::{
    UnfitValue, append_path, check_length, header_value, is_transport_header, parse_method,
    parse_rendered, push_url_value,
};

/// The prefix of the metadata in which a `webhook` source stores a request's headers.
const RECEIVED_HEADER: &str = "header_";

/// Headers that a `*` does not forward, because they grant rights or change what a request does.
const EXPLICIT_ONLY: [&str; 7] = [
    "authorization",
    "cookie",
    "proxy-",
    "x-forwarded-",
    "x-http-method",
    "x-original-url",
    "x-rewrite-url",
];

/// Why a message cannot become a request.
#[derive(Debug, thiserror::Error)]
pub(super) enum UnfitMessage {
    #[error("{0}")]
    Placeholder(String),
    #[error(transparent)]
    Value(#[from] UnfitValue),
    #[error(
        "the update omits the large value `{0}`, which did not change, so the request would erase \
         it. Set `on_update` to a request that merges fields, or the table's `REPLICA IDENTITY` to \
         `FULL`"
    )]
    PartialRow(String),
}

/// What a request carries for each of its messages.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum RequestContent {
    /// The message, in the sink's format.
    Message,
    /// The deleted row, because the URL says that it is a delete.
    DeletedRow,
    /// Nothing, because the URL says it all.
    Nothing,
}

/// A request without its body. Messages with equal heads can share a request.
#[derive(Debug, PartialEq)]
pub(super) struct RequestHead {
    pub(super) method: Method,
    pub(super) url: Url,
    /// The headers that come from the message.
    pub(super) headers: HeaderMap,
    pub(super) content: RequestContent,
    /// Whether the URL comes from the message, so that a missing resource concerns no other.
    pub(super) has_own_url: bool,
}

struct RouteTemplate {
    method: MessageTextTemplate,
    path: Option<MessageTextTemplate>,
}

/// The templates for a sink's requests.
pub(super) struct RequestShape {
    /// The URL, which is used as it is unless there is a template.
    url: Url,
    url_template: Option<MessageTextTemplate>,
    default: RouteTemplate,
    on_update: Option<RouteTemplate>,
    on_delete: Option<RouteTemplate>,
    headers: Vec<(HeaderName, MessageTextTemplate)>,
    /// The names of the headers to forward, in lowercase, which may end in `*`.
    forwarded: Vec<String>,
}

/// Returns the template in an option. The content of a variable or file is never one.
pub(super) fn template_in(option: &Secret) -> Option<MessageTextTemplate> {
    option
        .literal()
        .map(MessageTextTemplate::lenient)
        .filter(|template| template.fixed().is_none())
}

impl RequestShape {
    /// `url` is the resolved `url` option.
    pub(super) fn new(options: &HttpOptions, url: Url) -> Self {
        let route =
            |method: Option<&str>, path: Option<&str>, default_method: &str| RouteTemplate {
                method: MessageTextTemplate::lenient(method.unwrap_or(default_method)),
                path: path
                    .or(options.path.as_deref())
                    .map(MessageTextTemplate::lenient),
            };
        let special_route = |configured: Option<&HttpRoute>, default_method: &str| {
            let HttpRoute { method, path } = configured?;
            Some(route(method.as_deref(), path.as_deref(), default_method))
        };
        let released_method = match options.requests.method {
            HttpMethod::Post => "POST",
            HttpMethod::Put => "PUT",
        };

        let headers = options.requests.headers.iter().filter_map(|(name, value)| {
            Some((
                HeaderName::from_bytes(name.as_bytes()).ok()?,
                template_in(value)?,
            ))
        });
        Self {
            url,
            url_template: template_in(&Secret::new(&options.requests.url)),
            default: route(options.method.as_deref(), None, released_method),
            on_update: special_route(options.on_update.as_ref(), "PATCH"),
            on_delete: special_route(options.on_delete.as_ref(), "DELETE"),
            headers: headers.collect(),
            forwarded: options
                .forward_headers
                .iter()
                .map(|name| normalize(name))
                .collect(),
        }
    }

    pub(super) fn head(&self, message: &Message) -> Result<RequestHead, UnfitMessage> {
        let context = TemplateMessageContext::new(message, None);
        let special_route = match message.operation {
            Operation::Update => self.on_update.as_ref(),
            Operation::Delete => self.on_delete.as_ref(),
            _ => None,
        };
        let route = special_route.unwrap_or(&self.default);

        let method = route
            .method
            .render(&context)
            .map_err(UnfitMessage::Placeholder)?;
        let method = parse_method(&method)?;

        let has_own_url = self.url_template.is_some()
            || route
                .path
                .as_ref()
                .is_some_and(|path| path.fixed().is_none());
        let is_copy_upsert = self.on_delete.is_some() && special_route.is_none();
        if (method == Method::PUT && has_own_url) || (is_copy_upsert && method != Method::PATCH) {
            require_whole_row(message)?;
        }

        let carried = if method == Method::GET || (method == Method::DELETE && has_own_url) {
            RequestContent::Nothing
        } else if message.operation == Operation::Delete && special_route.is_some() {
            RequestContent::DeletedRow
        } else {
            RequestContent::Message
        };

        Ok(RequestHead {
            method,
            url: self.url(route, &context)?,
            headers: self.headers(message, &context)?,
            content: carried,
            has_own_url,
        })
    }

    /// Returns the delete that must precede an update which gives its row another URL.
    pub(super) fn abandoned_row(&self, message: &Message) -> Option<(RequestHead, Message)> {
        if self.on_delete.is_none() || message.operation != Operation::Update {
            return None;
        }

        let mut delete = message.clone().with_operation(Operation::Delete);
        let new_url = self.head(&delete).ok()?.url;

        delete.id = format!("{}/old", message.id).into();
        delete.payload = message.before.clone()?.into();
        let head = self.head(&delete).ok()?;
        (head.url != new_url).then_some((head, delete))
    }

    fn url(
        &self,
        route: &RouteTemplate,
        context: &TemplateMessageContext<'_>,
    ) -> Result<Url, UnfitMessage> {
        let render = |template: &MessageTextTemplate| {
            template
                .render_with(context, |start| start.contains('?'), push_url_value)
                .map_err(UnfitMessage::Placeholder)
        };

        let mut url = match &self.url_template {
            None => self.url.clone(),
            Some(template) => parse_rendered(&render(template)?, &self.url)?,
        };

        if let Some(path) = &route.path {
            append_path(&mut url, &render(path)?)?;
        }
        check_length(&url)?;
        Ok(url)
    }

    fn headers(
        &self,
        message: &Message,
        context: &TemplateMessageContext<'_>,
    ) -> Result<HeaderMap, UnfitMessage> {
        let mut headers = HeaderMap::new();
        if !self.forwarded.is_empty() {
            for (name, value) in received_headers(message) {
                if let Some(name) = self.forwarded_name(name) {
                    headers.insert(&name, header_value(&name, value)?);
                }
            }
        }

        for (name, template) in &self.headers {
            let text = template
                .render_with(context, |_| true, String::push_str)
                .map_err(UnfitMessage::Placeholder)?;
            let mut value = header_value(name, text.as_bytes())?;
            value.set_sensitive(true);
            headers.insert(name, value);
        }
        Ok(headers)
    }

    /// Returns the name under which a received header is passed on, if it is.
    fn forwarded_name(&self, received: &str) -> Option<HeaderName> {
        let name = normalize(received);
        let is_wanted = self
            .forwarded
            .iter()
            .any(|pattern| match pattern.strip_suffix('*') {
                None => name == *pattern,
                Some(prefix) => {
                    name.starts_with(prefix)
                        && !EXPLICIT_ONLY.iter().any(|start| name.starts_with(start))
                }
            });

        HeaderName::from_bytes(name.as_bytes())
            .ok()
            .filter(|name| is_wanted && !is_transport_header(name))
    }
}

pub(super) fn replaces_documents(options: &HttpOptions) -> bool {
    options.on_delete.is_some() || options.requests.method == HttpMethod::Put
}

/// I4: returns whether another row could have had this row's document, because the sink replaces
/// documents at URLs that lack a part of the row's key.
pub(super) fn may_share_document(options: &HttpOptions, message: &Message) -> bool {
    let Some(row) = message.row().filter(|_| replaces_documents(options)) else {
        return false;
    };

    let delete_path = options.on_delete.iter().flat_map(|route| &route.path);
    let placeholders: Vec<Placeholder> = delete_path
        .chain(&options.path)
        .chain([&options.requests.url])
        .flat_map(|text| names_in_braces(text))
        .filter_map(|name| Placeholder::parse(&name))
        .collect();
    let uses_row = placeholders.iter().any(|placeholder| {
        matches!(
            placeholder,
            Placeholder::Field(_) | Placeholder::Metadata(_)
        )
    });
    let lacks_key_column = row.shape().columns().iter().any(|column| {
        column.key && !placeholders.contains(&Placeholder::Field(column.name.to_string()))
    });

    uses_row && lacks_key_column && !placeholders.contains(&Placeholder::Key)
}

/// Sources store `X-Event-Type` as `x_event_type`, and Kafka spells `ce-id` as `ce_id`.
fn normalize(header: &str) -> String {
    header.to_ascii_lowercase().replace('_', "-")
}

/// Returns the headers that a message arrived with, from a broker or in a request.
fn received_headers(message: &Message) -> impl Iterator<Item = (&str, &[u8])> {
    let from_request = message.metadata.iter().filter_map(|(name, value)| {
        Some((name.strip_prefix(RECEIVED_HEADER)?, &value.as_bytes()[..]))
    });
    message
        .headers()
        .iter()
        .map(|(name, value)| (&**name, &value[..]))
        .chain(from_request)
}

/// I12: a request that replaces a document must have all of it.
fn require_whole_row(message: &Message) -> Result<(), UnfitMessage> {
    let omitted = message.row().and_then(|row| {
        let index = usize::from(*row.unchanged().first()?);
        row.shape().columns().get(index)
    });
    match omitted {
        Some(column) => Err(UnfitMessage::PartialRow(column.name.to_string())),
        None => Ok(()),
    }
}
