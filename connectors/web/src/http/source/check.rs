//! Preflight checks that report what users should know before the source runs.

use hermod_connectors_kit::finding::finding;
use hermod_sdk::{ConnectorError, Dataset, ErrorKind, FindingSeverity, Message, PreflightFinding};

use super::{
    config::{HttpPagination, HttpSourceConfig},
    fetcher::{FetchedPage, PagePlace},
    history::RecordNovelty,
    output::PollOutput,
    pagination::{HttpPaginator, next_link},
    poller::HttpPoller,
    position::HttpPosition,
    tracker::ChangeTracker,
};

/// Maximum length of the preview of the first record.
const PREVIEW_CHARS_MAX: usize = 200;

/// Requests the first page.
async fn first_page(
    config: &HttpSourceConfig,
) -> Result<(HttpPoller, FetchedPage), ConnectorError> {
    let mut poller = HttpPoller::open(config, HttpPosition::default())?;
    let request = HttpPaginator::new(&poller.config, poller.list_request()).initial_request();
    let fetched = match poller.fetcher.fetch(&request, PagePlace::First, None).await {
        Ok(fetched) => fetched,
        Err(failure) => match failure.fallback {
            Some(fallback) => Some(poller.fetcher.accept(*fallback, &failure.error)),
            None => return Err(failure.error),
        },
    };

    let unexpected = || ConnectorError::new(ErrorKind::Internal, "the response has no page");
    Ok((poller, fetched.ok_or_else(unexpected)?))
}

/// Sends one request and discards the records.
pub(crate) async fn probe(config: &HttpSourceConfig) -> Result<(), ConnectorError> {
    first_page(config).await.map(drop)
}

/// Reports what the first page contains and how the next one is requested.
pub(crate) async fn check(
    config: &HttpSourceConfig,
) -> Result<Vec<PreflightFinding>, ConnectorError> {
    let (poller, mut fetched) = match first_page(config).await {
        Ok(opened) => opened,
        // An unreachable service is an error, not a finding.
        Err(error) if error.kind() != ErrorKind::ACTION_REQUIRED => return Err(error),
        Err(error) => return Ok(vec![finding(FindingSeverity::Fault, &error)]),
    };

    let mut findings = vec![describe_records(&poller, &fetched)];
    findings.extend(describe_pages(&poller, &mut fetched));
    if let Some(failure) = fetched.reported_failure {
        findings.push(PreflightFinding::new(FindingSeverity::Warning, failure));
    }

    match (&config.id, &config.changes, &config.sync_token) {
        (None, None, None) => findings.push(note(
            "every poll reads all records. Set `id` to skip those returned by the previous poll, \
             or `changes` to skip all that were already read",
        )),
        (Some(_), None, None) => findings.push(note(
            "only new records are read. Set `changes` or `sync_token` to read changed ones too",
        )),
        _ => {}
    }
    Ok(findings)
}

fn note(text: impl Into<String>) -> PreflightFinding {
    PreflightFinding::new(FindingSeverity::Note, text.into())
}

fn describe_records(poller: &HttpPoller, fetched: &FetchedPage) -> PreflightFinding {
    let records = &fetched.page.records;
    let Some(first) = records.first() else {
        return note("the first page has no records");
    };

    let text = String::from_utf8_lossy(&first.payload.bytes()).into_owned();
    let text = poller.fetcher.redact(text);
    let mut preview: String = text.chars().take(PREVIEW_CHARS_MAX).collect();
    if preview.len() < text.len() {
        preview.push('…');
    }
    let count = records.len();
    note(format!(
        "the first page has {count} records; the first is `{preview}`"
    ))
}

fn describe_pages(poller: &HttpPoller, fetched: &mut FetchedPage) -> Vec<PreflightFinding> {
    let mut paginator = HttpPaginator::new(&poller.config, poller.list_request());
    let request = paginator.initial_request();
    let headers = &fetched.response.headers;

    let mut findings = Vec::new();
    match paginator.next_request(&request, headers, &mut fetched.page) {
        Err(error) => findings.push(finding(FindingSeverity::Fault, &error)),
        Ok(Some(next)) => {
            // I10: only the name is shown, because the value may be a token.
            let mut changed = next.values_unlike(&request).into_iter();
            findings.push(match changed.rfind(|(name, _)| !name.is_empty()) {
                Some((name, _)) => note(format!("the next page is requested with `{name}`")),
                None => note("there is a next page"),
            });
        }
        Ok(None) if poller.config.pages.is_some() => findings.push(note("there is no next page")),
        Ok(None) if next_link(headers).is_some() => {
            let text = "the service has more pages, but only the first is read";
            findings.push(
                PreflightFinding::new(FindingSeverity::Warning, text)
                    .with_remedy("pages: {type: link}"),
            );
        }
        Ok(None) => {}
    }

    if matches!(poller.config.pages, Some(HttpPagination::Number { .. })) {
        let text = "pagination uses page numbers: if records are deleted or changed during a poll, \
             others can be skipped until a later poll";
        let hint = "set `pages` to `cursor` or `offset` if the service supports one of them";
        findings.push(PreflightFinding::new(FindingSeverity::Warning, text).with_remedy(hint));
    }
    findings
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
    let (poller, fetched) = first_page(config).await?;
    let floor = poller.tracker.as_ref().and_then(ChangeTracker::floor);

    let mut output = PollOutput::new(config, poller.table, &poller.position);
    for record in fetched.page.records {
        if (record.watermark.iter()).all(|watermark| Some(watermark.value) >= floor) {
            output.push(record, RecordNovelty::New, &fetched.response.headers);
        }
    }
    Ok(output.into_sample(messages))
}
