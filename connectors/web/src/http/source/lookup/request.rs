//! Builds a lookup's request from the values of a key.

use hermod_connectors_kit::connection::service::set_parameter;
use hermod_sdk::{
    ConfigProblems, LookupQuery,
    internal::{TemplatePiece, names_in_braces, split_template},
    set_path,
};
use reqwest::{
    Method,
    header::{HeaderMap, HeaderName},
};
use serde_json::Value;

use crate::http::{
    escape::{
        UnfitValue, append_path, check_length, header_value, is_transport_header, parse_method,
        push_url_value,
    },
    source::request::PageRequest,
};

/// Why a key has no request.
#[derive(Debug, thiserror::Error)]
pub(super) enum UnfitKey {
    /// With an empty value, the URL would address something else, such as the whole list.
    #[error("a value is missing")]
    Missing,
    #[error("an array or object can only be a whole value of the body")]
    NotText,
    #[error(transparent)]
    Value(#[from] UnfitValue),
}

/// The request for one key.
pub(super) struct KeyRequest {
    /// The method, unless it is the source's.
    pub(super) method: Option<Method>,
    pub(super) headers: HeaderMap,
    pub(super) page: PageRequest,
}

/// A lookup's request, with the placeholders `{1}`, `{2}`, … for the values of a key.
pub(super) struct KeyRequestTemplate {
    query: LookupQuery,
    headers: Vec<(HeaderName, String)>,
    /// The indexes of the values that no placeholder uses. They are sent under their names.
    named: Vec<usize>,
}

impl KeyRequestTemplate {
    pub(super) fn new(query: &LookupQuery, problems: &mut ConfigProblems) -> Self {
        let body = query.body.as_ref().map(Value::to_string);
        let texts = query.path.iter().chain(&query.method).chain(&body);
        let used: Vec<usize> = texts
            .chain(query.headers.values())
            .flat_map(|text| names_in_braces(text))
            .filter_map(|name| value_index(&name, query.by.len()))
            .collect();

        let mut headers = Vec::new();
        for (name, value) in &query.headers {
            match HeaderName::from_bytes(name.as_bytes()) {
                Ok(name) if !is_transport_header(&name) => headers.push((name, value.clone())),
                _ => problems.add(
                    "/headers",
                    format!("a lookup cannot set the header `{name}`"),
                ),
            }
        }

        let template = Self {
            query: query.clone(),
            headers,
            named: (0..query.by.len())
                .filter(|index| !used.contains(index))
                .collect(),
        };
        template.check(problems);
        template
    }

    fn check(&self, problems: &mut ConfigProblems) {
        let example = vec![Value::from("GET"); self.query.by.len()];

        if let Some(path) = &self.query.path {
            if let Some(index) = self.named.first() {
                let number = index + 1;
                let message =
                    format!("is missing the placeholder `{{{number}}}` for one of the keys");
                problems.add("/path", message);
            } else if render(path, &example, push_url_value)
                .is_ok_and(|path| path.contains(['{', '}', '#']))
            {
                let message = "contains a `#` or an unknown placeholder. Use `{1}`, `{2}`, …, one \
                               for each entry in `keys`, or `{payload.NAME}`";
                problems.add("/path", message);
            }
        }

        // Only JSON is escaped, so a value could add fields to any other text.
        if let Some(Value::String(text)) = &self.query.body
            && let pieces = split_template(text, |name| value_index(name, example.len()))
            && pieces.len() > 1
        {
            problems.add(
                "/body",
                "must be an object or an array to have placeholders, as in `{email: \"{payload.email}\"}`",
            );
        }

        if let Err(error) = self.method(&example) {
            problems.add("/method", error.to_string());
        }
    }

    pub(super) fn render(&self, base: &PageRequest, key: &[Value]) -> Result<KeyRequest, UnfitKey> {
        let mut page = base.clone();
        if let Some(path) = &self.query.path {
            append_path(&mut page.url, &render(path, key, push_url_value)?)?;
        }
        if let Some(body) = &self.query.body {
            page.body = render_json(body, key)?;
        }

        for &index in &self.named {
            let name = &self.query.by[index];
            let text = text_of(&key[index])?;
            if name.starts_with('/') {
                set_path(&mut page.body, name, key[index].clone())
                    .map_err(|_| UnfitKey::NotText)?;
            } else {
                set_parameter(&mut page.url, name, &text);
            }
        }

        check_length(&page.url)?;

        let mut headers = HeaderMap::new();
        for (name, template) in &self.headers {
            let text = render(template, key, String::push_str)?;
            headers.insert(name, header_value(name, text.as_bytes())?);
        }

        Ok(KeyRequest {
            method: self.method(key)?,
            headers,
            page,
        })
    }

    fn method(&self, key: &[Value]) -> Result<Option<Method>, UnfitKey> {
        let Some(template) = &self.query.method else {
            return Ok(self.query.body.is_some().then_some(Method::POST));
        };
        Ok(Some(parse_method(&render(
            template,
            key,
            String::push_str,
        )?)?))
    }
}

/// Returns the index of the value that `{name}` stands for.
fn value_index(name: &str, count: usize) -> Option<usize> {
    let index = name.parse::<usize>().ok()?.checked_sub(1)?;
    (index < count).then_some(index)
}

fn text_of(value: &Value) -> Result<String, UnfitKey> {
    match value {
        Value::Null => Err(UnfitKey::Missing),
        Value::String(text) if text.is_empty() => Err(UnfitKey::Missing),
        Value::String(text) => Ok(text.clone()),
        Value::Array(_) | Value::Object(_) => Err(UnfitKey::NotText),
        other => Ok(other.to_string()),
    }
}

/// Substitutes the values in a single pass, so that placeholders inside values are not expanded.
fn render(
    template: &str,
    key: &[Value],
    push_value: impl Fn(&mut String, &str),
) -> Result<String, UnfitKey> {
    let mut rendered = String::new();
    for piece in split_template(template, |name| value_index(name, key.len())) {
        match piece {
            TemplatePiece::Literal(text) => rendered.push_str(text),
            TemplatePiece::Value(index) => push_value(&mut rendered, &text_of(&key[index])?),
        }
    }
    Ok(rendered)
}

/// Fills in a body. A string that is only a placeholder becomes the value, with its type (I12).
fn render_json(template: &Value, key: &[Value]) -> Result<Value, UnfitKey> {
    Ok(match template {
        Value::String(text) => {
            match split_template(text, |name| value_index(name, key.len()))[..] {
                [TemplatePiece::Value(index)] => key[index].clone(),
                _ => render(text, key, String::push_str)?.into(),
            }
        }
        Value::Array(items) => items
            .iter()
            .map(|item| render_json(item, key))
            .collect::<Result<_, _>>()?,
        Value::Object(fields) => fields
            .iter()
            .map(|(name, field)| Ok((name.clone(), render_json(field, key)?)))
            .collect::<Result<_, UnfitKey>>()?,
        other => other.clone(),
    })
}
