//! From one page of a list to the next.

use std::collections::{HashMap, HashSet};

use hermod_sdk::{ConnectorError, ErrorKind, get_path};
use reqwest::header::{HeaderMap, LINK};
use serde_json::Value;
use url::Url;

use super::{
    ask::Ask,
    config::HttpPages,
    records::{Page, Record},
};
use crate::connection::web::shown;

/// Walks the pages of one look.
pub(super) struct Pager<'a> {
    pages: Option<&'a HttpPages>,
    first: Ask,
    /// Requests of this look: one that comes again would bring the same pages for ever.
    asked: HashSet<u64>,
    /// Number of the page, or of its first record.
    at: u64,
    /// Records of the page before.
    before: Vec<u64>,
    /// Whether the last request went back, since records had moved.
    is_back: bool,
}

impl<'a> Pager<'a> {
    /// Begins at the first page.
    pub(super) fn new(pages: Option<&'a HttpPages>, mut first: Ask) -> Self {
        let mut at = 0;
        if let Some(HttpPages::Number {
            parameter,
            first: number,
        }) = pages
        {
            at = *number;
            first.set(parameter, &at.to_string());
        }
        if let Some(HttpPages::Offset { parameter }) = pages {
            first.set(parameter, "0");
        }
        Self {
            pages,
            asked: HashSet::from([first.number()]),
            first,
            at,
            before: Vec::new(),
            is_back: false,
        }
    }

    pub(super) fn first(&self) -> Ask {
        self.first.clone()
    }

    /// Leaves out what the page before held already, and returns what to ask for next.
    pub(super) fn next(
        &mut self,
        asked: &Ask,
        headers: &HeaderMap,
        page: &mut Page,
    ) -> Result<Option<Ask>, ConnectorError> {
        let next = match self.pages {
            None => None,
            Some(HttpPages::Link {}) => next_link(headers)
                .map(|address| follow(asked, &address))
                .transpose()?,
            Some(HttpPages::Next { path }) => token(&page.document, path)
                .map(|address| follow(asked, &address))
                .transpose()?,
            Some(HttpPages::Cursor { path, parameter }) => {
                token(&page.document, path).map(|token| {
                    let mut next = self.first.clone();
                    next.set(parameter, &token);
                    next
                })
            }
            Some(HttpPages::Number { parameter, .. }) => return self.next_number(parameter, page),
            Some(HttpPages::Offset { parameter }) => return self.next_offset(parameter, page),
        };
        if let Some(next) = &next
            && !self.asked.insert(next.number())
        {
            let message = format!(
                "page {} of `{}` names a page as the next one that was read already",
                self.asked.len(),
                shown(&asked.url)
            );
            return Err(ConnectorError::new(ErrorKind::Auth, message).with_mend(
                "check `pages`: the service must answer with another token or address each time, and none at the end",
            ));
        }
        Ok(next)
    }

    fn next_number(
        &mut self,
        parameter: &str,
        page: &mut Page,
    ) -> Result<Option<Ask>, ConnectorError> {
        let records = numbers(page);
        if records.is_empty() {
            return Ok(None);
        }
        if records == self.before {
            let Some(HttpPages::Number { first, .. }) = self.pages else {
                return Ok(None);
            };
            if self.at == first + 1 {
                return Err(same_again(parameter));
            }
            // Behind the last page some services give that one again.
            page.records.clear();
            return Ok(None);
        }
        self.before = records;
        self.at += 1;
        Ok(Some(self.ask(parameter)))
    }

    /// A page begins with the last record of the one before. Where it does not, records have vanished or moved meanwhile, and
    /// it is gone back until one of them is met.
    fn next_offset(
        &mut self,
        parameter: &str,
        page: &mut Page,
    ) -> Result<Option<Ask>, ConnectorError> {
        let records = numbers(page);
        let count = records.len() as u64;
        let is_first = self.before.is_empty() && !self.is_back;
        if is_first && records.is_empty() {
            return Ok(None);
        }
        if is_first && count == 1 {
            // Pages of one record have no room for another one.
            self.at += 1;
            return Ok(Some(self.ask(parameter)));
        }
        let is_joined = !records.is_empty() && records.first() == self.before.last();
        if is_joined && count == 1 {
            page.records.clear();
            return Ok(None);
        }
        let is_second = self.at + 1 == count && !self.is_back;
        if is_second && records == self.before {
            return Err(same_again(parameter));
        }
        if is_joined {
            page.records.remove(0);
        } else if !is_first {
            let is_met = leave_out(&mut page.records, &self.before);
            if !is_met && self.at > 0 {
                page.records.clear();
                self.is_back = true;
                self.at = self.at.saturating_sub(self.before.len().max(1) as u64);
                return Ok(Some(self.ask(parameter)));
            }
            if records.is_empty() {
                return Ok(None);
            }
        }
        self.is_back = false;
        self.before = records;
        self.at += count - 1;
        Ok(Some(self.ask(parameter)))
    }

    fn ask(&self, parameter: &str) -> Ask {
        let mut next = self.first.clone();
        next.set(parameter, &self.at.to_string());
        next
    }
}

fn numbers(page: &Page) -> Vec<u64> {
    page.records.iter().map(|record| record.number).collect()
}

/// Leaves out records that were read, each as often as it was. Returns whether there were any.
fn leave_out(records: &mut Vec<Record>, read: &[u64]) -> bool {
    let mut counts: HashMap<u64, usize> = HashMap::new();
    for number in read {
        *counts.entry(*number).or_default() += 1;
    }
    let before = records.len();
    records.retain(|record| match counts.get_mut(&record.number) {
        Some(count) if *count > 0 => {
            *count -= 1;
            false
        }
        _ => true,
    });
    records.len() < before
}

fn same_again(parameter: &str) -> ConnectorError {
    let message = format!(
        "the second page holds the same records as the first one: the service does not seem to know `{parameter}`"
    );
    ConnectorError::new(ErrorKind::Auth, message)
        .with_mend("set `pages` to what the service has, or leave it out if there is one page only")
}

/// Returns a token or an address that the answer holds. The end has none, or an empty one.
fn token(document: &Value, path: &str) -> Option<String> {
    match get_path(document, path)? {
        Value::String(text) => (!text.is_empty()).then(|| text.clone()),
        Value::Number(number) => Some(number.to_string()),
        _ => None,
    }
}

/// Returns the address of the next page that the header `Link` names.
///
/// Source: RFC 8288, section 3.
pub(super) fn next_link(headers: &HeaderMap) -> Option<String> {
    let values = headers.get_all(LINK).into_iter();
    let mut texts = values.filter_map(|value| value.to_str().ok());
    texts.find_map(|text| {
        let mut rest = text;
        while let Some((_, link)) = rest.split_once('<') {
            let (address, parameters) = link.split_once('>')?;
            // The next link begins behind a comma; one in quotes is no end, but `rel` holds none.
            let own = parameters.split(",<").next().unwrap_or_default();
            let own = own.split(", <").next().unwrap_or_default();
            if own.split(';').any(is_next) {
                return Some(address.to_owned());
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

/// Returns the request for an address that the service has named. It stays with the service that is configured: credentials go with
/// each request.
fn follow(asked: &Ask, address: &str) -> Result<Ask, ConnectorError> {
    let elsewhere = |told: &str| {
        let message = format!(
            "the next page is said to be at {told}, and what is sent to `{}` is sent nowhere else",
            shown(&asked.url)
        );
        ConnectorError::new(ErrorKind::Auth, message)
    };
    let url = asked.url.join(address);
    let mut url = url.map_err(|_| elsewhere("what is no address"))?;
    let is_misspelled = url.scheme() == "http" && asked.url.scheme() == "https";
    if is_misspelled && url.port().is_none() {
        // A service behind a proxy may not know that it is asked with TLS.
        url.set_scheme("https").ok();
        url.set_port(asked.url.port()).ok();
    }
    let place = |url: &Url| {
        let host = url.host_str().map(str::to_owned);
        (url.scheme().to_owned(), host, url.port_or_known_default())
    };
    if place(&url) != place(&asked.url) {
        return Err(elsewhere(&format!("`{}`", shown(&url))));
    }
    Ok(Ask {
        url,
        body: asked.body.clone(),
    })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn the_next_page_is_found_in_the_header_however_it_is_written() {
        let next = |text: &str| next_link(&HeaderMap::from_iter([(LINK, text.parse().unwrap())]));
        let address = Some("/list?page=2".to_owned());
        for text in [
            r#"</list?page=2>; rel="next""#,
            r#"</list?page=1>; rel="prev", </list?page=2>; rel="next", </list?page=9>; rel="last""#,
            r#"</a,b>;rel=last,</list?page=2>;title="x";REL=Next"#,
            r#"</list?page=2>; rel="section next""#,
        ] {
            assert_eq!(next(text), address, "{text}");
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
    fn credentials_follow_to_no_other_service() {
        let asked = Ask {
            url: "https://api.example.com/list?a=1".parse().unwrap(),
            body: Value::Null,
        };
        let to = |address: &str| follow(&asked, address).map(|ask| ask.url.to_string());
        assert_eq!(to("?a=2").unwrap(), "https://api.example.com/list?a=2");
        assert_eq!(
            to("http://api.example.com/l").unwrap(),
            "https://api.example.com/l"
        );
        assert_eq!(
            to("https://api.example.com:443/l").unwrap(),
            "https://api.example.com/l"
        );
        for address in [
            "https://evil.example/list",
            "//evil.example",
            "https://api.example.com:8443/l",
            "http://api.example.com:8080/l",
            "file:///etc/passwd",
            "https://",
        ] {
            assert_eq!(
                to(address).unwrap_err().kind(),
                ErrorKind::Auth,
                "{address}"
            );
        }
    }

    /// Walks a list that changes between requests, by `offset`.
    fn walk(size: usize, mut lists: Vec<Vec<u64>>) -> Vec<u64> {
        let settings = json!({"type": "offset", "parameter": "skip"});
        let settings = serde_json::from_value(settings).unwrap();
        let ask = Ask {
            url: "http://a.example".parse().unwrap(),
            body: Value::Null,
        };
        let mut pager = Pager::new(Some(&settings), ask);
        let mut next = Some(pager.first());
        let (mut read, mut requests) = (Vec::new(), 0);
        while let Some(ask) = next {
            requests += 1;
            assert!(requests < 100, "no end: {read:?}");
            let skip = ask.url.query_pairs().last().unwrap().1.parse().unwrap();
            let list = if lists.len() > 1 {
                lists.remove(0)
            } else {
                lists[0].clone()
            };
            let record = |number: &u64| Record {
                unreadable: None,
                payload: "".into(),
                id: None,
                mark: None,
                number: *number,
            };
            let mut page = Page {
                records: list.iter().skip(skip).take(size).map(record).collect(),
                document: Value::Null,
            };
            next = pager.next(&ask, &HeaderMap::new(), &mut page).unwrap();
            read.extend(numbers(&page));
        }
        read
    }

    #[test]
    fn by_offset_no_record_is_skipped_when_others_vanish_or_come_meanwhile() {
        let ten: Vec<u64> = (1..=10).collect();
        assert_eq!(walk(5, vec![ten.clone()]), ten);
        assert_eq!(walk(3, vec![ten.clone()]), ten);
        assert_eq!(walk(1, vec![ten.clone()]), ten);
        assert_eq!(walk(5, vec![vec![7]]), [7]);
        assert_eq!(walk(100, vec![ten.clone()]), ten);
        assert!(walk(5, vec![Vec::new()]).is_empty());
        let without = |gone: &[u64]| -> Vec<u64> {
            ten.iter()
                .copied()
                .filter(|one| !gone.contains(one))
                .collect()
        };
        for gone in [
            &[2][..],
            &[1, 2, 3],
            &[5],
            &[4, 5],
            &[1, 2, 3, 4, 5],
            &[5, 6],
            &[10],
        ] {
            let mut read = walk(5, vec![ten.clone(), without(gone)]);
            read.sort_unstable();
            read.dedup();
            let missing: Vec<_> = without(gone)
                .into_iter()
                .filter(|one| !read.contains(one))
                .collect();
            assert!(missing.is_empty(), "{gone:?}: {missing:?}");
        }
        let more: Vec<u64> = [100, 101].into_iter().chain(1..=10).collect();
        let read = walk(5, vec![ten.clone(), more]);
        assert_eq!(read, ten);
    }
}
