//! Resolves the client behind a reverse proxy. Forwarding headers are trusted only from configured
//! addresses.

use std::net::{IpAddr, Ipv4Addr};

use hyper::{
    HeaderMap,
    header::{FORWARDED, HeaderName},
};
use ipnet::IpNet;

const FORWARDED_FOR: HeaderName = HeaderName::from_static("x-forwarded-for");
const FORWARDED_PROTO: HeaderName = HeaderName::from_static("x-forwarded-proto");

/// The proxies that are trusted to report a request's origin.
///
/// By default, no reported address is trusted, because anyone can forge one. A claim of HTTPS is
/// then accepted from anyone, because it only affects what is sent to the client's own browser.
#[derive(Clone, Debug, Default)]
pub struct TrustedProxies(Option<Vec<IpNet>>);

/// A value is not a valid IP address or network.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("`{text}` is not an IP address or a network such as 10.0.0.0/8")]
pub struct InvalidNetworkError {
    text: String,
}

/// The client that sent a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct RequestPeer {
    pub(crate) address: IpAddr,
    /// Whether the client uses HTTPS, either directly or through a trusted proxy.
    pub(crate) https: bool,
}

impl RequestPeer {
    /// A peer whose address is unknown.
    pub(crate) const UNKNOWN: Self = Self {
        address: IpAddr::V4(Ipv4Addr::UNSPECIFIED),
        https: false,
    };
}

impl TrustedProxies {
    /// Trusts only the given addresses and networks (`10.0.0.0/8`). An empty list gives the default
    /// behavior.
    ///
    /// # Errors
    /// Returns [`InvalidNetworkError`] for the first invalid entry.
    pub fn new<T: AsRef<str>>(entries: &[T]) -> Result<Self, InvalidNetworkError> {
        let networks = entries.iter().map(|text| {
            let text = text.as_ref();
            let address = text.parse().map(|address: IpAddr| IpNet::from(address));
            address
                .or_else(|_| text.parse())
                .map_err(|_| InvalidNetworkError {
                    text: text.to_owned(),
                })
        });
        let networks: Vec<IpNet> = networks.collect::<Result<_, _>>()?;
        Ok(Self((!networks.is_empty()).then_some(networks)))
    }

    /// Resolves the original client of a request received over `connection`.
    pub(crate) fn origin(&self, connection: RequestPeer, headers: &HeaderMap) -> RequestPeer {
        let Some(trusted) = &self.0 else {
            let https = connection.https || first_scheme(headers).is_some_and(is_https);
            return RequestPeer {
                https,
                ..connection
            };
        };
        let is_trusted = |address: IpAddr| {
            let address = address.to_canonical();
            trusted.iter().any(|network| network.contains(&address))
        };
        if !is_trusted(connection.address) {
            return connection;
        }
        let scheme = first_scheme(headers).or_else(|| first_forwarded(headers, "proto"));
        RequestPeer {
            address: resolve_client(connection.address, is_trusted, &forwarded_chain(headers)),
            https: scheme.map_or(connection.https, is_https),
        }
    }
}

/// Walks the proxy chain backward from the connection for as long as each hop is trusted. Entries
/// further left could be forged.
fn resolve_client(
    peer_address: IpAddr,
    is_trusted: impl Fn(IpAddr) -> bool,
    chain: &[&str],
) -> IpAddr {
    let mut client = peer_address;
    for text in chain.iter().rev() {
        if !is_trusted(client) {
            break;
        }
        // An obfuscated identifier or `unknown` hides the earlier hops.
        let Some(previous) = parse_address(text) else {
            break;
        };
        client = previous;
    }
    client.to_canonical()
}

/// Returns the addresses reported by proxies, starting with the client's.
///
/// `Forwarded` is used only if `X-Forwarded-For` is absent: most proxies set the latter and pass
/// the former through from the client unchanged.
fn forwarded_chain(headers: &HeaderMap) -> Vec<&str> {
    if headers.contains_key(FORWARDED_FOR) {
        return items(headers, &FORWARDED_FOR).collect();
    }
    let elements = items(headers, &FORWARDED);
    elements
        .map(|element| parameter(element, "for").unwrap_or_default())
        .collect()
}

fn first_scheme(headers: &HeaderMap) -> Option<&str> {
    items(headers, &FORWARDED_PROTO).next()
}

fn first_forwarded<'a>(headers: &'a HeaderMap, name: &str) -> Option<&'a str> {
    parameter(items(headers, &FORWARDED).next()?, name)
}

fn is_https(scheme: &str) -> bool {
    scheme.eq_ignore_ascii_case("https")
}

/// Returns the comma-separated items from every occurrence of a header.
fn items<'a>(headers: &'a HeaderMap, name: &HeaderName) -> impl Iterator<Item = &'a str> {
    // Keep an unreadable value as an unknown hop. Dropping it would move earlier entries into a
    // trusted position.
    let lines = headers.get_all(name).into_iter();
    let lines = lines.map(|line| line.to_str().unwrap_or_default());
    lines.flat_map(|line| line.split(',').map(str::trim))
}

/// Returns a parameter of a `Forwarded` element. Source: RFC 7239, section 4.
fn parameter<'a>(element: &'a str, key: &str) -> Option<&'a str> {
    element.split(';').find_map(|pair| {
        let (name, value) = pair.split_once('=')?;
        let matches = name.trim().eq_ignore_ascii_case(key);
        matches.then(|| value.trim().trim_matches('"'))
    })
}

/// Parses an address as proxies write it: bare, in brackets, or with a port.
fn parse_address(text: &str) -> Option<IpAddr> {
    if let Ok(address) = text.parse() {
        return Some(address);
    }
    if let Ok(address) = text.parse::<std::net::SocketAddr>() {
        return Some(address.ip());
    }
    let inner = text.strip_prefix('[')?.strip_suffix(']')?;
    inner.parse().ok()
}

#[cfg(test)]
mod tests;
