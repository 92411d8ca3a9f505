//! Rate limiting for failed logins.

use std::{
    collections::HashMap,
    net::IpAddr,
    sync::{Mutex, MutexGuard, PoisonError},
    time::{Duration, Instant},
};

/// How long a failure counts toward the limits.
const WINDOW: Duration = Duration::from_mins(15);

/// Maximum failures for one username from one address.
const MAX_FAILURES_PER_PAIR: u32 = 10;

/// Maximum failures per address, and per username across all addresses. This is higher so that an
/// attacker cannot easily lock out a user, and one client behind a shared address cannot lock out
/// the others.
const MAX_FAILURES_PER_KEY: u32 = 100;

/// Maximum number of counters (I9). A new counter evicts the one that expires first.
const MAX_COUNTERS: usize = 10_000;

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
enum LoginCounterKey {
    AddressAndName(IpAddr, String),
    Address(IpAddr),
    Name(String),
}

impl LoginCounterKey {
    fn max_failures(&self) -> u32 {
        match self {
            Self::AddressAndName(..) => MAX_FAILURES_PER_PAIR,
            Self::Address(_) | Self::Name(_) => MAX_FAILURES_PER_KEY,
        }
    }
}

#[derive(Clone, Copy, Debug)]
struct LoginFailureCount {
    failures: u32,
    expires_at: Instant,
}

/// Counts failed logins. Client addresses in proxy headers are not trusted, because anyone can
/// forge them.
#[derive(Debug, Default)]
pub(crate) struct LoginRateLimiter {
    counts: Mutex<HashMap<LoginCounterKey, LoginFailureCount>>,
}

impl LoginRateLimiter {
    /// Counts an attempt up front, so that concurrent attempts cannot bypass the limit. Returns the
    /// time to wait if the limit has been reached.
    pub(crate) fn begin(&self, address: IpAddr, name: &str) -> Result<(), Duration> {
        self.begin_at(Instant::now(), address, name)
    }

    fn begin_at(&self, now: Instant, address: IpAddr, name: &str) -> Result<(), Duration> {
        let mut counts = self.counts();
        let keys = counter_keys(address, name);
        let waits = keys.iter().filter_map(|key| {
            let count = counts.get(key).filter(|count| now < count.expires_at)?;
            (count.failures >= key.max_failures()).then(|| count.expires_at - now)
        });
        if let Some(wait) = waits.max() {
            return Err(wait);
        }
        for key in keys {
            if !counts.contains_key(&key) && counts.len() >= MAX_COUNTERS {
                evict(&mut counts, now);
            }
            let fresh_count = LoginFailureCount {
                failures: 0,
                expires_at: now + WINDOW,
            };
            let count = counts.entry(key).or_insert(fresh_count);
            if count.expires_at <= now {
                *count = fresh_count;
            }
            count.failures += 1;
        }
        Ok(())
    }

    /// Records a successful login, which uncounts this attempt and clears earlier failures for the
    /// same username and address.
    pub(crate) fn succeeded(&self, address: IpAddr, name: &str) {
        let mut counts = self.counts();
        for key in counter_keys(address, name) {
            if matches!(key, LoginCounterKey::AddressAndName(..)) {
                counts.remove(&key);
            } else if let Some(count) = counts.get_mut(&key) {
                count.failures = count.failures.saturating_sub(1);
            }
        }
    }

    /// Clears a username's failures from before its password was changed, `age` ago.
    pub(crate) fn password_replaced(&self, name: &str, age: Duration) {
        if age >= WINDOW {
            return;
        }
        let expiry_cutoff = Instant::now() + WINDOW.saturating_sub(age);
        self.counts().retain(|key, count| match key {
            LoginCounterKey::AddressAndName(_, username) | LoginCounterKey::Name(username) => {
                username != name || count.expires_at > expiry_cutoff
            }
            LoginCounterKey::Address(_) => true,
        });
    }

    fn counts(&self) -> MutexGuard<'_, HashMap<LoginCounterKey, LoginFailureCount>> {
        self.counts.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn counter_keys(address: IpAddr, name: &str) -> [LoginCounterKey; 3] {
    // A single host can use any address in its IPv6 /64.
    let address = match address.to_canonical() {
        IpAddr::V6(v6) => IpAddr::V6((v6.to_bits() & !u128::from(u64::MAX)).into()),
        v4 @ IpAddr::V4(_) => v4,
    };
    // Usernames are untrusted input, and no valid one is longer than this.
    let name = name.chars().take(64).collect::<String>();
    [
        LoginCounterKey::AddressAndName(address, name.clone()),
        LoginCounterKey::Address(address),
        LoginCounterKey::Name(name),
    ]
}

fn evict(counts: &mut HashMap<LoginCounterKey, LoginFailureCount>, now: Instant) {
    counts.retain(|_, count| now < count.expires_at);
    while counts.len() >= MAX_COUNTERS {
        let oldest = counts.iter().min_by_key(|(_, count)| count.expires_at);
        let Some(oldest) = oldest.map(|(key, _)| key.clone()) else {
            return;
        };
        counts.remove(&oldest);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LOCALHOST: IpAddr = IpAddr::V4(std::net::Ipv4Addr::LOCALHOST);

    #[test]
    fn failures_expire_after_window() {
        let (limiter, now) = (LoginRateLimiter::default(), Instant::now());
        for _ in 0..MAX_FAILURES_PER_PAIR {
            limiter.begin_at(now, LOCALHOST, "ann").unwrap();
        }
        let wait = limiter.begin_at(now, LOCALHOST, "ann").unwrap_err();
        assert_eq!(wait, WINDOW);
        limiter.begin_at(now, LOCALHOST, "bob").unwrap();
        limiter.begin_at(now + wait, LOCALHOST, "ann").unwrap();
    }

    #[test]
    fn success_clears_failures() {
        let limiter = LoginRateLimiter::default();
        for _ in 0..=MAX_FAILURES_PER_KEY {
            limiter.begin(LOCALHOST, "ann").unwrap();
            limiter.succeeded(LOCALHOST, "ann");
        }
    }

    #[test]
    fn i9_attempt_table_is_bounded() {
        let (limiter, now) = (LoginRateLimiter::default(), Instant::now());
        for number in 0..(MAX_COUNTERS as u128 / 3 + 10) {
            let address = IpAddr::V6((number << 64).into());
            limiter.begin_at(now, address, &number.to_string()).unwrap();
        }
        assert_eq!(limiter.counts().len(), MAX_COUNTERS);
    }
}
