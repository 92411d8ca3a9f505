//! Preflight checks that report what users should know before the source runs.

use hermod_connectors_kit::finding::finding;
use hermod_sdk::{ConnectorError, Dataset, FindingSeverity, Message, PreflightFinding};

use super::{
    config::{HttpPagination, HttpSourceConfig},
    pagination::{HttpPaginator, next_link},
    poller::HttpPoller,
    position::HttpPosition,
    records::{self, RecordPage},
    request::PageResponse,
};

/// Maximum length of the preview of the first record.
const PREVIEW_CHARS_MAX: usize = 200;

/// Requests the first page.
async fn first_page(
    config: &HttpSourceConfig,
) -> Result<(HttpPoller, PageResponse, RecordPage), ConnectorError> {
    let poller = HttpPoller::open(config, HttpPosition::default())?;
    let request =
        HttpPaginator::new(config.pages.as_ref(), poller.first_request()?).initial_request();
    let response = poller.client.send(&request, None).await?;
    let not_modified = || {
        let message = "the service returned 304 Not Modified for an unconditional request";
        ConnectorError::new(hermod_sdk::ErrorKind::ACTION_REQUIRED, message)
    };
    let response = response.ok_or_else(not_modified)?;
    let page = records::parse_page(config, &response.body)?;
    Ok((poller, response, page))
}

/// Sends one request and discards the records.
pub(crate) async fn probe(config: &HttpSourceConfig) -> Result<(), ConnectorError> {
    first_page(config).await.map(drop)
}

/// Reports what the first page contains and how the next one is requested.
pub(crate) async fn check(
    config: &HttpSourceConfig,
) -> Result<Vec<PreflightFinding>, ConnectorError> {
    let (poller, response, mut page) = match first_page(config).await {
        Ok(opened) => opened,
        // An unreachable service is an error, not a finding.
        Err(error) if error.kind() != hermod_sdk::ErrorKind::ACTION_REQUIRED => return Err(error),
        Err(error) => return Ok(vec![finding(FindingSeverity::Fault, &error)]),
    };
    let note = |text: String| PreflightFinding::new(FindingSeverity::Note, text);
    let mut findings = Vec::new();
    findings.push(note(match page.records.first() {
        None => "the first page has no records".to_owned(),
        Some(first) => {
            let text = String::from_utf8_lossy(&first.payload.bytes()).into_owned();
            let text = poller.client.credentials.redact(text);
            let mut preview: String = text.chars().take(PREVIEW_CHARS_MAX).collect();
            if preview.len() < text.len() {
                preview.push('…');
            }
            let count = page.records.len();
            format!("the first page has {count} records; the first is `{preview}`")
        }
    }));
    let mut paginator = HttpPaginator::new(config.pages.as_ref(), poller.first_request()?);
    let request = paginator.initial_request();
    match paginator.next_request(&request, &response.headers, &mut page) {
        Err(error) => findings.push(finding(FindingSeverity::Fault, &error)),
        Ok(Some(next)) => {
            let mut text = poller.client.credentials.redact(next.url.to_string());
            if !next.body.is_null() {
                text = poller
                    .client
                    .credentials
                    .redact(format!("{text} {}", next.body));
            }
            findings.push(note(format!("the next page is `{text}`")));
        }
        Ok(None) if config.pages.is_some() => {
            findings.push(note("there is no next page".to_owned()));
        }
        Ok(None) if next_link(&response.headers).is_some() => {
            let text = "the service has more pages, but only the first is read";
            findings.push(
                PreflightFinding::new(FindingSeverity::Warning, text)
                    .with_remedy("pages: {type: link}"),
            );
        }
        Ok(None) => {}
    }
    if let Some(HttpPagination::Number { .. }) = &config.pages {
        let text = "pagination uses page numbers: if records are deleted or changed during a poll, others \
         can shift to a page that was already read and be skipped";
        let hint = "set `pages` to `cursor`, `next`, `link` or `offset` if the service supports one of them";
        findings.push(PreflightFinding::new(FindingSeverity::Warning, text).with_remedy(hint));
    }
    if config.id.is_none() && config.changes.is_none() {
        let text = "every poll reads all records; set `id` to skip those returned by the previous poll, or \
         `changes` to skip all that were already read";
        findings.push(note(text.to_owned()));
    }
    Ok(findings)
}

/// Returns the single dataset that this source reads.
pub(crate) async fn discover(config: &HttpSourceConfig) -> Result<Vec<Dataset>, ConnectorError> {
    let (poller, ..) = first_page(config).await?;
    Ok(vec![Dataset::new("list", "", poller.table)])
}

/// Returns the first records as the source would emit them.
pub(crate) async fn sample(
    config: &HttpSourceConfig,
    messages: usize,
) -> Result<Vec<Message>, ConnectorError> {
    let (poller, response, page) = first_page(config).await?;
    poller.sample(page, &response.headers, messages)
}
