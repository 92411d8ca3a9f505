//! Pagination strategies.

use std::{
    collections::{HashMap, HashSet},
    sync::Arc,
};

use hermod_connectors_kit::connection::web::display_url;
use hermod_sdk::{ConnectorError, ErrorKind};
use reqwest::header::{HeaderMap, LINK};
use url::Url;

use super::{
    config::{HttpPagination, HttpSourceConfig},
    continuation::{sign_of_more, token},
    numbering,
    records::{PolledRecord, RecordPage},
    request::PageRequest,
};

/// Iterates over the pages of one poll.
pub(crate) struct HttpPaginator {
    config: Arc<HttpSourceConfig>,
    first_request: PageRequest,
    /// Fingerprints of this poll's requests.
    requested: HashSet<u64>,
    /// Fingerprints of the contents of this poll's pages.
    pages_read: HashSet<u64>,
    /// Whether the second page merely repeated the first.
    is_token_ignored: bool,
    /// The field that announces another page, although `pages` finds none.
    unfollowed_field: Option<String>,
    /// Number of pages and of records so far.
    totals: (u64, u64),
    /// Whether every page was requested by counting, without an overlap. `None` before the second.
    is_counting: Option<bool>,
    /// The page number, or the offset of the page's first record.
    cursor: u64,
    /// Fingerprints of the previous page's records.
    previous: Vec<u64>,
    /// A page that equals its predecessor, until the next page shows whether it was the end.
    withheld: Vec<PolledRecord>,
    /// Whether the last request stepped back because records had shifted.
    is_backtracking: bool,
}

impl HttpPaginator {
    /// Starts at the first page.
    pub(crate) fn new(config: &Arc<HttpSourceConfig>, mut first_request: PageRequest) -> Self {
        let pages = config.pages.as_ref();
        let mut cursor = 0;
        if let Some(HttpPagination::Number {
            parameter,
            first: number,
        }) = pages
        {
            cursor = *number;
            first_request.set(parameter, &cursor.to_string());
        }
        if let Some(HttpPagination::Offset { parameter }) = pages {
            first_request.set(parameter, "0");
        }
        Self {
            config: config.clone(),
            requested: HashSet::from([first_request.fingerprint()]),
            pages_read: HashSet::new(),
            is_token_ignored: false,
            unfollowed_field: None,
            totals: (0, 0),
            is_counting: None,
            first_request,
            cursor,
            previous: Vec::new(),
            withheld: Vec::new(),
            is_backtracking: false,
        }
    }

    pub(crate) fn initial_request(&self) -> PageRequest {
        self.first_request.clone()
    }

    /// Returns whether the pages shift unnoticed if the list changes.
    pub(crate) fn is_counting(&self) -> bool {
        self.is_counting == Some(true)
    }

    /// Drops records that the previous page already contained, and returns the next request.
    pub(crate) fn next_request(
        &mut self,
        request: &PageRequest,
        headers: &HeaderMap,
        page: &mut RecordPage,
    ) -> Result<Option<PageRequest>, ConnectorError> {
        self.totals.0 += 1;
        self.totals.1 += page.records.len() as u64;
        let config = self.config.clone();
        if config.pages_by_sync_token() && page.records.is_empty() {
            return Ok(None);
        }

        let next = match &config.pages {
            None => None,
            Some(HttpPagination::Link {}) => next_link(headers)
                .map(|link_url| follow(request, &link_url))
                .transpose()?,
            Some(HttpPagination::Next { path }) => token(&page.document, path)
                .map(|link_url| follow(request, &link_url))
                .transpose()?,
            Some(HttpPagination::Cursor { path, parameter }) => {
                token(&page.document, path).map(|token| {
                    let mut next = self.first_request.clone();
                    next.set(parameter, &token);
                    next
                })
            }
            Some(HttpPagination::Number { parameter, first }) => {
                self.is_counting = Some(true);
                return self.next_number(parameter, *first, page);
            }
            Some(HttpPagination::Offset { parameter }) => return self.next_offset(parameter, page),
        };
        let Some(next) = next else {
            self.check_last_page(headers, page);
            return Ok(None);
        };

        let (pages, records) = self.totals;
        self.is_counting = Some(
            self.is_counting != Some(false)
                && numbering::is_counted(&self.first_request, &next, pages, records),
        );

        let contents: Vec<u8> = fingerprints(page)
            .iter()
            .flat_map(|record| record.to_le_bytes())
            .collect();
        let is_new_page = self.pages_read.insert(hermod_sdk::fingerprint(&contents));
        if self.requested.insert(next.fingerprint()) {
            return Ok(Some(next));
        }
        // Scroll APIs return the same token with every page.
        if is_new_page && !page.records.is_empty() {
            return Ok(Some(next));
        }
        // Others name the last page as its own successor, or wrap around to an earlier one.
        self.is_token_ignored = self.pages_read.len() == 1 && !page.records.is_empty();
        if page.records.is_empty() {
            self.check_last_page(headers, page);
        }
        page.records.clear();
        Ok(None)
    }

    /// Looks for signs that a page without a successor is not the end of the list.
    fn check_last_page(&mut self, headers: &HeaderMap, page: &RecordPage) {
        let config = &self.config;
        // Otherwise the document is a record, whose fields can have any name.
        let is_envelope = config.pages.is_some() || config.data_path.is_some();
        let sync_path = config.sync_token.as_ref().map(|sync| &sync.path);
        let field = sign_of_more(&page.document, self.pages_read.is_empty())
            .filter(|field| is_envelope && Some(field) != sync_path);

        let has_link = config.pages.is_none() && next_link(headers).is_some();
        self.unfollowed_field = field.or_else(|| has_link.then(|| "Link".to_owned()));
    }

    /// Returns a warning if the poll may have missed records.
    pub(crate) fn warning(&self) -> Option<String> {
        if let Some(field) = &self.unfollowed_field {
            return Some(format!(
                "`pages` finds no next page of `{}`, although the response's `{field}` suggests \
                 one. Check `pages`, and then reset the position to read what was missed",
                display_url(&self.first_request.url)
            ));
        }

        self.is_token_ignored.then(|| {
            format!(
                "the second page of `{}` repeats the first, so only one page is read. If there are \
                 more, check `pages`, because the service appears to ignore the cursor",
                display_url(&self.first_request.url)
            )
        })
    }

    fn next_number(
        &mut self,
        parameter: &str,
        first: u64,
        page: &mut RecordPage,
    ) -> Result<Option<PageRequest>, ConnectorError> {
        let records = fingerprints(page);
        if records != self.previous {
            page.records.splice(..0, std::mem::take(&mut self.withheld));
        }
        if records.is_empty() {
            return Ok(None);
        }
        if records == self.previous {
            if self.cursor == first + 1 {
                return Err(repeated_page_error(parameter));
            }
            // Past the end, some services repeat the last page. The list may also have shifted
            // by a whole page, and records without IDs can be equal, so one more page decides.
            let repeated = std::mem::take(&mut page.records);
            if !self.withheld.is_empty() {
                return Ok(None);
            }
            self.withheld = repeated;
        }
        self.previous = records;
        self.cursor += 1;
        Ok(Some(self.current_request(parameter)))
    }

    /// Each page overlaps the previous one by one record. If it does not, records were deleted or
    /// moved in between, and the paginator steps back until it finds a record it has seen.
    fn next_offset(
        &mut self,
        parameter: &str,
        page: &mut RecordPage,
    ) -> Result<Option<PageRequest>, ConnectorError> {
        let records = fingerprints(page);
        let count = records.len() as u64;
        let is_first = self.previous.is_empty() && !self.is_backtracking;
        if is_first && records.is_empty() {
            return Ok(None);
        }
        if is_first && count == 1 {
            // Single-record pages leave no room for an overlap.
            self.is_counting = Some(true);
            self.cursor += 1;
            return Ok(Some(self.current_request(parameter)));
        }
        let overlaps = !records.is_empty() && records.first() == self.previous.last();
        if overlaps && count == 1 {
            page.records.clear();
            return Ok(None);
        }
        let is_second = self.cursor + 1 == count && !self.is_backtracking;
        if is_second && records == self.previous {
            return Err(repeated_page_error(parameter));
        }
        if overlaps {
            page.records.remove(0);
        } else if !is_first {
            let has_overlap = remove_seen(&mut page.records, &self.previous);
            if !has_overlap && self.cursor > 0 {
                page.records.clear();
                self.is_backtracking = true;
                self.cursor = self
                    .cursor
                    .saturating_sub(self.previous.len().max(1) as u64);
                return Ok(Some(self.current_request(parameter)));
            }
            if records.is_empty() {
                return Ok(None);
            }
        }
        self.is_backtracking = false;
        self.previous = records;
        self.cursor += count - 1;
        Ok(Some(self.current_request(parameter)))
    }

    fn current_request(&self, parameter: &str) -> PageRequest {
        let mut next = self.first_request.clone();
        next.set(parameter, &self.cursor.to_string());
        next
    }
}

fn fingerprints(page: &RecordPage) -> Vec<u64> {
    page.records
        .iter()
        .map(|record| record.fingerprint)
        .collect()
}

/// Removes records that were already read, once per occurrence. Returns whether any were removed.
fn remove_seen(records: &mut Vec<PolledRecord>, seen: &[u64]) -> bool {
    let mut counts: HashMap<u64, usize> = HashMap::new();
    for fingerprint in seen {
        *counts.entry(*fingerprint).or_default() += 1;
    }
    let previous_len = records.len();
    records.retain(|record| match counts.get_mut(&record.fingerprint) {
        Some(count) if *count > 0 => {
            *count -= 1;
            false
        }
        _ => true,
    });
    records.len() < previous_len
}

fn repeated_page_error(parameter: &str) -> ConnectorError {
    let message = format!(
        "the second page has the same records as the first; the service appears to ignore `{parameter}`"
    );
    ConnectorError::new(ErrorKind::ACTION_REQUIRED, message)
        .with_remedy("set `pages` to a strategy that the service supports, or remove it if there is only one page")
}

/// Returns the URL of the next page from the `Link` header.
///
/// Source: RFC 8288, section 3.
pub(crate) fn next_link(headers: &HeaderMap) -> Option<String> {
    let values = headers.get_all(LINK).into_iter();
    let mut texts = values.filter_map(|value| value.to_str().ok());
    texts.find_map(|text| {
        let mut rest = text;
        while let Some((_, link)) = rest.split_once('<') {
            let (link_url, parameters) = link.split_once('>')?;
            // The next link starts after a comma. A quoted comma is not a separator, but `rel`
            // never contains one.
            let link_parameters = parameters.split(",<").next().unwrap_or_default();
            let link_parameters = link_parameters.split(", <").next().unwrap_or_default();
            if link_parameters.split(';').any(is_next) {
                return Some(link_url.to_owned());
            }
            rest = parameters;
        }
        None
    })
}

fn is_next(parameter: &str) -> bool {
    let Some((name, value)) = parameter.split_once('=') else {
        return false;
    };
    let value = value.trim().trim_matches('"');
    name.trim().eq_ignore_ascii_case("rel")
        && value
            .split_ascii_whitespace()
            .any(|word| word.eq_ignore_ascii_case("next"))
}

/// Builds the request for a URL returned by the service. It must have the configured origin,
/// because every request carries credentials.
pub(super) fn follow(request: &PageRequest, link_url: &str) -> Result<PageRequest, ConnectorError> {
    let origin_error = |target: &str| {
        let message = format!(
            "a link in the response points to {target}; it is not followed, because credentials for \
             `{}` are never sent to another origin",
            display_url(&request.url)
        );
        ConnectorError::new(ErrorKind::ACTION_REQUIRED, message)
    };
    let url = request.url.join(link_url);
    let mut url = url.map_err(|_| origin_error("an invalid URL"))?;
    let is_downgrade = url.scheme() == "http" && request.url.scheme() == "https";
    if is_downgrade && url.port().is_none() {
        // A service behind a proxy may not know that it was reached over TLS.
        url.set_scheme("https").ok();
        url.set_port(request.url.port()).ok();
    }
    let origin = |url: &Url| {
        let host = url.host_str().map(str::to_owned);
        (url.scheme().to_owned(), host, url.port_or_known_default())
    };
    if origin(&url) != origin(&request.url) {
        return Err(origin_error(&format!("`{}`", display_url(&url))));
    }
    Ok(PageRequest {
        url,
        body: request.body.clone(),
    })
}

#[cfg(test)]
mod tests {
    use hermod_connectors_kit::connection::web::SecretRedactor;
    use serde_json::{Value, json};

    use super::*;
    use crate::http::source::records::parse_page;

    #[test]
    fn parses_next_link_header_variants() {
        let next = |text: &str| next_link(&HeaderMap::from_iter([(LINK, text.parse().unwrap())]));
        let link_url = Some("/list?page=2".to_owned());
        for text in [
            r#"</list?page=2>; rel="next""#,
            r#"</list?page=1>; rel="prev", </list?page=2>; rel="next", </list?page=9>; rel="last""#,
            r#"</a,b>;rel=last,</list?page=2>;title="x";REL=Next"#,
            r#"</list?page=2>; rel="section next""#,
        ] {
            assert_eq!(next(text), link_url, "{text}");
        }
        for text in [
            r#"</list>; rel="last""#,
            "</list>",
            "rel=next",
            "</list; rel=next",
            r#"</l>; title="next""#,
        ] {
            assert_eq!(next(text), None, "{text}");
        }
    }

    #[test]
    fn does_not_follow_links_to_other_origins() {
        let request = PageRequest {
            url: "https://api.example.com/list?a=1".parse().unwrap(),
            body: Value::Null,
        };
        let follow_link =
            |link_url: &str| follow(&request, link_url).map(|next| next.url.to_string());
        assert_eq!(
            follow_link("?a=2").unwrap(),
            "https://api.example.com/list?a=2"
        );
        assert_eq!(
            follow_link("http://api.example.com/l").unwrap(),
            "https://api.example.com/l"
        );
        assert_eq!(
            follow_link("https://api.example.com:443/l").unwrap(),
            "https://api.example.com/l"
        );
        for link_url in [
            "https://evil.example/list",
            "//evil.example",
            "https://api.example.com:8443/l",
            "http://api.example.com:8080/l",
            "file:///etc/passwd",
            "https://",
        ] {
            assert_eq!(
                follow_link(link_url).unwrap_err().kind(),
                ErrorKind::ACTION_REQUIRED,
                "{link_url}"
            );
        }
    }

    fn follow_cursor(
        path: &str,
        responses: &[Value],
    ) -> Result<(Vec<String>, Option<String>), ConnectorError> {
        let pages = json!({"type": "cursor", "path": path, "parameter": "c"});
        follow_pages(&pages, responses)
    }

    /// Follows the given responses, and returns the queries of the further requests and the warning.
    fn follow_pages(
        pages: &Value,
        responses: &[Value],
    ) -> Result<(Vec<String>, Option<String>), ConnectorError> {
        let config = json!({"url": "http://a.example", "data_path": "data", "pages": pages});
        let config = Arc::new(serde_json::from_value(config).unwrap());
        let mut request = PageRequest {
            url: "http://a.example".parse().unwrap(),
            body: Value::Null,
        };
        let mut paginator = HttpPaginator::new(&config, request.clone());

        let mut queries = Vec::new();
        for response in responses {
            let mut page = parse_page(
                &config,
                &response.to_string().into(),
                &SecretRedactor::default(),
            )?;
            if let Some(next) = paginator.next_request(&request, &HeaderMap::new(), &mut page)? {
                queries.push(next.url.query().unwrap().to_owned());
                request = next;
            }
        }
        Ok((queries, paginator.warning()))
    }

    #[test]
    fn i12_doubtful_last_page_is_reported() {
        let first = json!({"data": [1], "next": "a"});
        let warning = |last| follow_cursor("next", &[first.clone(), last]).unwrap().1;
        assert!(warning(json!({"data": [], "next": "a", "has_more": true})).is_some());
        assert_eq!(warning(json!({"data": [], "next": "a"})), None);
    }

    #[test]
    fn warns_of_a_next_page_that_the_path_misses() {
        let warning = |response| follow_cursor("cursor", &[response]).unwrap().1;
        let misspelled = warning(json!({"data": [1], "meta": {"nextPageToken": "a"}}));
        assert!(misspelled.unwrap().contains("`meta.nextPageToken`"));
        assert!(warning(json!({"data": [1], "has_more": true})).is_some());
        assert_eq!(
            warning(json!({"data": [1], "has_more": false, "next_cursor": ""})),
            None
        );
    }

    #[test]
    fn cursor_can_be_a_field_of_the_last_record() {
        let responses = [
            json!({"data": [{"id": "a"}, {"id": "b"}]}),
            json!({"data": []}),
        ];
        for path in ["data[-1].id", "data.-1.id"] {
            assert_eq!(follow_cursor(path, &responses).unwrap().0, ["c=b"]);
        }
    }

    /// Pages by `offset` through a list that changes between requests.
    fn walk(size: usize, mut lists: Vec<Vec<u64>>) -> Vec<u64> {
        let settings = json!({"type": "offset", "parameter": "skip"});
        let config = json!({"url": "http://a.example", "pages": settings});
        let config = Arc::new(serde_json::from_value(config).unwrap());
        let request = PageRequest {
            url: "http://a.example".parse().unwrap(),
            body: Value::Null,
        };
        let mut paginator = HttpPaginator::new(&config, request);
        let mut next = Some(paginator.initial_request());
        let (mut read, mut requests) = (Vec::new(), 0);
        while let Some(request) = next {
            requests += 1;
            assert!(requests < 100, "endless paging: {read:?}");
            let skip = request.url.query_pairs().last().unwrap().1.parse().unwrap();
            let list = if lists.len() > 1 {
                lists.remove(0)
            } else {
                lists[0].clone()
            };
            let record = |id: &u64| PolledRecord {
                unreadable: None,
                payload: "".into(),
                id: None,
                watermark: None,
                fingerprint: *id,
                content: None,
            };
            let mut page = RecordPage {
                records: list.iter().skip(skip).take(size).map(record).collect(),
                document: Value::Null,
            };
            next = paginator
                .next_request(&request, &HeaderMap::new(), &mut page)
                .unwrap();
            read.extend(fingerprints(&page));
        }
        read
    }

    #[test]
    fn offset_pagination_skips_nothing_when_list_changes() {
        let list: Vec<u64> = (1..=10).collect();
        assert_eq!(walk(5, vec![list.clone()]), list);
        assert_eq!(walk(3, vec![list.clone()]), list);
        assert_eq!(walk(1, vec![list.clone()]), list);
        assert_eq!(walk(5, vec![vec![7]]), [7]);
        assert_eq!(walk(100, vec![list.clone()]), list);
        assert!(walk(5, vec![Vec::new()]).is_empty());
        let without = |deleted: &[u64]| -> Vec<u64> {
            list.iter()
                .copied()
                .filter(|id| !deleted.contains(id))
                .collect()
        };
        for deleted in [
            &[2][..],
            &[1, 2, 3],
            &[5],
            &[4, 5],
            &[1, 2, 3, 4, 5],
            &[5, 6],
            &[10],
        ] {
            let mut read = walk(5, vec![list.clone(), without(deleted)]);
            read.sort_unstable();
            read.dedup();
            let missing: Vec<_> = without(deleted)
                .into_iter()
                .filter(|id| !read.contains(id))
                .collect();
            assert!(missing.is_empty(), "{deleted:?}: {missing:?}");
        }
        let prepended: Vec<u64> = [100, 101].into_iter().chain(1..=10).collect();
        let read = walk(5, vec![list.clone(), prepended]);
        assert_eq!(read, list);
    }
}
