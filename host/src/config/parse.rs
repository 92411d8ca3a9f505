//! Parsers for configuration values.

use std::{
    net::{IpAddr, SocketAddr},
    path::PathBuf,
    str::FromStr,
    time::Duration,
};

use hermod_api::TrustedProxies;
use hermod_sdk::Secret;
use tracing_subscriber::EnvFilter;

use super::{GrpcPort, LogCompression, LogFormat, MemorySize, SyncMode};

#[expect(clippy::unnecessary_wraps, reason = "all parsers share one signature")]
pub(super) fn text(text: &str) -> Result<String, String> {
    Ok(text.to_owned())
}

pub(super) fn path(text: &str) -> Result<PathBuf, String> {
    if text.is_empty() {
        return Err("expected a path".to_owned());
    }
    Ok(PathBuf::from(text))
}

/// Parses the workflow directory. An empty value selects the default directory, if it exists.
#[expect(clippy::unnecessary_wraps, reason = "all parsers share one signature")]
pub(super) fn directory(text: &str) -> Result<Option<PathBuf>, String> {
    const DEFAULT_DIRECTORY: &str = "workflows";
    if text.is_empty() {
        let default = PathBuf::from(DEFAULT_DIRECTORY);
        return Ok(default.is_dir().then_some(default));
    }
    Ok(Some(PathBuf::from(text)))
}

#[expect(clippy::unnecessary_wraps, reason = "all parsers share one signature")]
pub(super) fn optional_path(text: &str) -> Result<Option<PathBuf>, String> {
    Ok((!text.is_empty()).then(|| PathBuf::from(text)))
}

#[expect(clippy::unnecessary_wraps, reason = "all parsers share one signature")]
pub(super) fn optional_text(text: &str) -> Result<Option<String>, String> {
    Ok((!text.is_empty()).then(|| text.to_owned()))
}

#[expect(clippy::unnecessary_wraps, reason = "all parsers share one signature")]
pub(super) fn optional_secret(text: &str) -> Result<Option<Secret>, String> {
    Ok((!text.is_empty()).then(|| Secret::node_setting(text)))
}

pub(super) fn optional_number(text: &str) -> Result<Option<u64>, String> {
    if text.is_empty() {
        return Ok(None);
    }
    number(text).map(Some)
}

pub(super) fn grpc_port(text: &str) -> Result<GrpcPort, String> {
    match text {
        "" => Ok(GrpcPort::Default),
        "off" => Ok(GrpcPort::Off),
        _ => number(text).map(GrpcPort::Fixed),
    }
}

pub(super) fn optional_endpoint(text: &str) -> Result<Option<String>, String> {
    if text.is_empty() {
        return Ok(None);
    }
    endpoint(text).map(Some)
}

/// Parses an optional local IP address and port.
pub(super) fn optional_address(text: &str) -> Result<Option<SocketAddr>, String> {
    if text.is_empty() {
        return Ok(None);
    }
    text.parse().map(Some).map_err(|_| {
        "expected a local IP address and port, such as 127.0.0.1:9090 or [::]:9090".to_owned()
    })
}

pub(super) fn proxies(text: &str) -> Result<TrustedProxies, String> {
    TrustedProxies::new(&list(text)?).map_err(|error| error.to_string())
}

fn endpoint(text: &str) -> Result<String, String> {
    let port = text
        .rsplit_once(':')
        .map(|(host, port)| (host.is_empty(), port.parse::<u16>()));
    match port {
        Some((false, Ok(_))) => Ok(text.to_owned()),
        _ => Err("expected a host and port, such as 10.0.0.1:7400".to_owned()),
    }
}

pub(super) fn node_name(text: &str) -> Result<String, String> {
    let is_allowed = |c: char| c.is_ascii_alphanumeric() || matches!(c, '-' | '_' | '.');
    if text.len() > 63 || !text.chars().all(is_allowed) {
        return Err("expected at most 63 letters, digits, `-`, `_` or `.`".to_owned());
    }
    Ok(text.to_owned())
}

pub(super) fn peers(text: &str) -> Result<Vec<(String, String)>, String> {
    let items = text
        .split(',')
        .map(str::trim)
        .filter(|item| !item.is_empty());
    let peers = items.map(|item| {
        let (name, address) = item
            .split_once('=')
            .ok_or_else(|| format!("`{item}`: expected name=host:port"))?;
        let with_item = |reason| format!("`{item}`: {reason}");
        let name = node_name(name.trim()).map_err(with_item)?;
        Ok((name, endpoint(address.trim()).map_err(with_item)?))
    });
    peers.collect()
}

pub(super) fn milliseconds(text: &str) -> Result<Duration, String> {
    number(text).map(Duration::from_millis)
}

/// A shorter lease could expire while a busy disk or a leader election delays its renewal.
const LEASE_TTL_MIN: Duration = Duration::from_secs(8);

pub(super) fn lease_ttl(text: &str) -> Result<Duration, String> {
    let ttl = duration(text)?;
    if ttl < LEASE_TTL_MIN || ttl > Duration::from_hours(1) {
        return Err("must be between 8s and 1h".to_owned());
    }
    Ok(ttl)
}

/// Parses the idempotency TTL. Below 1 s, a duplicate after a short outage would go undetected.
pub(super) fn idempotency_ttl(text: &str) -> Result<Duration, String> {
    let ttl = duration(text)?;
    if ttl < Duration::from_secs(1) {
        return Err("must be at least 1s".to_owned());
    }
    Ok(ttl)
}

pub(super) fn address(text: &str) -> Result<IpAddr, String> {
    text.parse().map_err(|_| {
        "expected an IP address without a port, such as 127.0.0.1. Set the port with `port`"
            .to_owned()
    })
}

pub(super) fn number<T: FromStr>(text: &str) -> Result<T, String>
where
    T::Err: std::fmt::Display,
{
    text.parse()
        .map_err(|error| format!("expected a number: {error}"))
}

pub(super) fn count(text: &str) -> Result<usize, String> {
    match number(text)? {
        0 => Err("must be at least 1".to_owned()),
        count => Ok(count),
    }
}

pub(super) fn fraction(text: &str) -> Result<f64, String> {
    let fraction = text
        .parse()
        .ok()
        .filter(|fraction| (0.0..=1.0).contains(fraction));
    fraction.ok_or_else(|| "expected a number from 0 to 1".to_owned())
}

pub(super) fn boolean(text: &str) -> Result<bool, String> {
    match text {
        "true" | "1" | "yes" | "on" => Ok(true),
        "false" | "0" | "no" | "off" | "" => Ok(false),
        _ => Err("expected `true` or `false`".to_owned()),
    }
}

/// Returns whether the environment name denotes production. Any other name is accepted and does
/// not.
#[expect(clippy::unnecessary_wraps, reason = "all parsers share one signature")]
pub(super) fn production(text: &str) -> Result<bool, String> {
    let names = ["production", "prod"];
    Ok(names.iter().any(|name| text.eq_ignore_ascii_case(name)))
}

#[expect(clippy::unnecessary_wraps, reason = "all parsers share one signature")]
pub(super) fn list(text: &str) -> Result<Vec<String>, String> {
    let items = text
        .split(',')
        .map(str::trim)
        .filter(|item| !item.is_empty());
    Ok(items.map(str::to_owned).collect())
}

pub(super) fn duration(text: &str) -> Result<Duration, String> {
    hermod_sdk::parse_duration(text).ok_or_else(|| {
        "expected a duration with a unit, such as 250ms, 30s, 1m30s or 1h (largest unit first)"
            .to_owned()
    })
}

pub(super) fn erase_after(text: &str) -> Result<Duration, String> {
    Some(duration(text)?)
        .filter(|time| time.as_secs() > 0)
        .ok_or_else(|| "must be at least 1s".to_owned())
}

pub(super) fn memory_size(text: &str) -> Result<MemorySize, String> {
    let size = match text.strip_suffix('%') {
        Some(percent) => percent
            .trim()
            .parse()
            .ok()
            .filter(|percent| (1..=100).contains(percent))
            .map(MemorySize::Percent),
        None => hermod_sdk::parse_size(text)
            .filter(|bytes| *bytes >= 64 << 20)
            .map(MemorySize::Bytes),
    };
    size.ok_or_else(|| "expected a size of at least 64MiB, or a percentage such as 80%".to_owned())
}

/// A segment takes an eighth of the quota; with a smaller quota, a batch would barely fit in one.
const QUOTA_BYTES_MIN: u64 = 16 << 20;

/// Parses a size with a unit; 0 means no limit.
pub(super) fn quota(text: &str) -> Result<Option<u64>, String> {
    let invalid = || {
        "expected a size such as 500MiB or 20GiB, or 0 for no limit; units are B, K or KiB, M \
         or MiB, G or GiB, T or TiB, and the decimal kB, MB, GB and TB"
            .to_owned()
    };
    let bytes = hermod_sdk::parse_size(text).ok_or_else(invalid)?;
    if (1..QUOTA_BYTES_MIN).contains(&bytes) {
        return Err("must be at least 16MiB, or 0 for no limit".to_owned());
    }
    Ok((bytes > 0).then_some(bytes))
}

pub(super) fn sync(text: &str) -> Result<SyncMode, String> {
    match text {
        "always" => Ok(SyncMode::Always),
        "os" => Ok(SyncMode::Os),
        _ => match duration(text) {
            Ok(interval) if !interval.is_zero() => Ok(SyncMode::Interval(interval)),
            _ => Err("expected `always`, `os` or an interval such as 100ms".to_owned()),
        },
    }
}

pub(super) fn compression(text: &str) -> Result<LogCompression, String> {
    match text {
        "off" => Ok(LogCompression::Off),
        "lz4" => Ok(LogCompression::Lz4),
        _ => Err("expected `off` or `lz4`".to_owned()),
    }
}

pub(super) fn filter(text: &str) -> Result<String, String> {
    match EnvFilter::try_new(text) {
        Ok(_) => Ok(text.to_owned()),
        Err(error) => Err(format!("expected a log level or filter: {error}")),
    }
}

pub(super) fn log_format(text: &str) -> Result<LogFormat, String> {
    match text {
        "auto" => Ok(LogFormat::Auto),
        "text" => Ok(LogFormat::Text),
        "json" => Ok(LogFormat::Json),
        _ => Err("expected `auto`, `text` or `json`".to_owned()),
    }
}
