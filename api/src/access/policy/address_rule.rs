//! One entry of the allow-list of outbound addresses.

use std::net::{IpAddr, Ipv4Addr};

use hermod_sdk::access::AddressClass;
use ipnet::IpNet;
use serde::{Deserialize, Serialize};

const CLASSES: [(&str, AddressClass); 4] = [
    ("public", AddressClass::Public),
    ("private", AddressClass::Private),
    ("loopback", AddressClass::Loopback),
    ("link-local", AddressClass::LinkLocal),
];

/// A normalized host from a configuration.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum NormalizedHost {
    Ip(IpAddr),
    Name(String),
    /// A name such as `localhost`, whose class is known without DNS.
    WellKnown(String, AddressClass),
    Malformed,
}

impl NormalizedHost {
    /// Parses every notation that a resolver accepts, decimal, octal and hexadecimal IPv4 included.
    pub(super) fn parse(text: &str) -> Self {
        let unbracketed = text.trim_matches(['[', ']']);
        if let Ok(ip) = unbracketed
            .split('%')
            .next()
            .unwrap_or(unbracketed)
            .parse::<IpAddr>()
        {
            return Self::Ip(ip.to_canonical());
        }
        match url::Host::parse(text) {
            Ok(url::Host::Ipv4(ip)) => Self::Ip(ip.into()),
            Ok(url::Host::Ipv6(ip)) => Self::Ip(ip.to_canonical()),
            Ok(url::Host::Domain(name)) => {
                let name = name.trim_end_matches('.').to_owned();
                match AddressClass::of_name(&name) {
                    Some(class) => Self::WellKnown(name, class),
                    None => Self::Name(name),
                }
            }
            Err(_) => Self::Malformed,
        }
    }
}

/// `*`, a class, a network, an IP address, a host name or `*.domain`, with an optional `:port`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub(super) struct AddressRule {
    text: String,
    hosts: HostPattern,
    port: Option<u16>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum HostPattern {
    Any,
    Class(AddressClass),
    Network(IpNet),
    Name(String),
    /// Holds the domain with its leading dot.
    Subdomains(String),
}

impl AddressRule {
    pub(super) fn all_but_link_local() -> Vec<Self> {
        let classes = CLASSES.into_iter();
        let classes = classes.filter(|(_, class)| *class != AddressClass::LinkLocal);
        classes
            .map(|(name, class)| Self {
                text: name.to_owned(),
                hosts: HostPattern::Class(class),
                port: None,
            })
            .collect()
    }

    pub(super) fn allows(&self, host: &NormalizedHost, port: Option<u16>) -> bool {
        let matches = match (&self.hosts, host) {
            (HostPattern::Any, _) => true,
            (HostPattern::Class(class), NormalizedHost::Ip(ip)) => *class == AddressClass::of(*ip),
            (HostPattern::Class(class), NormalizedHost::WellKnown(_, host_class)) => {
                class == host_class
            }
            (HostPattern::Network(network), NormalizedHost::Ip(ip)) => network.contains(ip),
            (
                HostPattern::Network(network),
                NormalizedHost::WellKnown(_, AddressClass::Loopback),
            ) => network.contains(&IpAddr::V4(Ipv4Addr::LOCALHOST)),
            (
                HostPattern::Name(expected),
                NormalizedHost::Name(name) | NormalizedHost::WellKnown(name, _),
            ) => expected == name,
            (HostPattern::Subdomains(domain), NormalizedHost::Name(name)) => name.ends_with(domain),
            _ => false,
        };
        matches && (self.port.is_none() || self.port == port)
    }

    pub(super) fn is_for_ip_addresses(&self) -> bool {
        matches!(self.hosts, HostPattern::Class(_) | HostPattern::Network(_))
    }

    pub(super) fn covers_link_local(&self) -> bool {
        matches!(
            self.hosts,
            HostPattern::Any | HostPattern::Class(AddressClass::LinkLocal)
        )
    }
}

impl TryFrom<String> for AddressRule {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        let invalid = || {
            format!(
                "`{text}` is not an address rule. Use a host, `*.domain`, an IP address, a network such as `10.0.0.0/8`, \
                 `public`, `private`, `loopback`, `link-local` or `*`, optionally followed by `:port`"
            )
        };
        let (hosts, port) = match text.rsplit_once(':') {
            Some((hosts, port)) if !hosts.contains(':') || hosts.ends_with(']') => {
                (hosts, Some(port.parse().map_err(|_| invalid())?))
            }
            _ => (text.as_str(), None),
        };
        let hosts = HostPattern::parse(hosts).ok_or_else(invalid)?;
        Ok(Self { text, hosts, port })
    }
}

impl From<AddressRule> for String {
    fn from(rule: AddressRule) -> Self {
        rule.text
    }
}

impl HostPattern {
    fn parse(text: &str) -> Option<Self> {
        if text == "*" {
            return Some(Self::Any);
        }
        if let Some((_, class)) = CLASSES.iter().find(|(name, _)| *name == text) {
            return Some(Self::Class(*class));
        }
        if let Ok(network) = text.trim_matches(['[', ']']).parse() {
            return Some(Self::Network(network));
        }
        let domain = text.strip_prefix("*.");
        match (NormalizedHost::parse(domain.unwrap_or(text)), domain) {
            (NormalizedHost::Ip(ip), None) => Some(Self::Network(ip.into())),
            (NormalizedHost::Name(name), _) if name.contains(['*', ',']) => None,
            (NormalizedHost::Name(name), Some(_)) => Some(Self::Subdomains(format!(".{name}"))),
            (NormalizedHost::Name(name) | NormalizedHost::WellKnown(name, _), None) => {
                Some(Self::Name(name))
            }
            _ => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn i10_rule_allows_only_matching_addresses() {
        for (rule, host, port, expected) in [
            ("db.example.com", "DB.example.com.", 1, true),
            ("db.example.com", "db.example.com.evil.test", 1, false),
            ("*.example.com", "a.b.example.com", 1, true),
            ("*.example.com", "badexample.com", 1, false),
            ("db:5432", "db", 5432, true),
            ("db:5432", "db", 5433, false),
            ("10.0.0.0/8:80", "::ffff:10.1.1.1", 80, true),
            ("10.0.0.0/8", "11.0.0.1", 80, false),
            ("[::1]:80", "[::1]", 80, true),
            ("2001:db8::/32", "2001:db8::7", 80, true),
            ("127.0.0.1", "localhost", 80, true),
            ("public", "localhost", 80, false),
            ("private", "0x7f.1", 80, false),
            ("*:443", "anything", 80, false),
        ] {
            let parsed = AddressRule::try_from(rule.to_owned()).unwrap();
            let allowed = parsed.allows(&NormalizedHost::parse(host), Some(port));
            assert_eq!(allowed, expected, "{rule}: {host}:{port}");
        }
        for invalid in ["", "a*.example", "10.0.0.0/33", "db:port", "a,b", "a/b"] {
            assert!(
                AddressRule::try_from(invalid.to_owned()).is_err(),
                "{invalid}"
            );
        }
    }
}
