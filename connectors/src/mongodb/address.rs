//! Addresses as MongoDB spells them.
//!
//! Source: the page "Connection Strings" of MongoDB's manual.

use std::{fmt, path::PathBuf};

use percent_encoding::percent_decode_str;

const PORT: u16 = 27_017;

/// A server.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Host {
    pub(super) name: String,
    pub(super) port: u16,
}

/// As people write it.
impl fmt::Display for Host {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.name.contains(':') {
            return write!(f, "[{}]:{}", self.name, self.port);
        }
        write!(f, "{}:{}", self.name, self.port)
    }
}

impl Host {
    /// Reads `host`, `host:port` or `[::1]:port`.
    pub(super) fn parse(text: &str, port: Option<u16>) -> Result<Self, String> {
        let wrong = || format!("`{text}` is no server; write `host` or `host:27017`");
        let (name, number) = match text.strip_prefix('[').and_then(|rest| rest.split_once(']')) {
            Some((name, "")) => (name, None),
            Some((name, rest)) => (name, Some(rest.strip_prefix(':').ok_or_else(wrong)?)),
            None => match text.split_once(':') {
                Some((name, number)) => (name, Some(number)),
                None => (text, None),
            },
        };
        let is_odd = |c: char| c.is_whitespace() || matches!(c, '/' | '@' | '?' | '#' | ',');
        if name.is_empty() || name.contains(is_odd) {
            return Err(wrong());
        }
        let number = number.map(str::parse).transpose().map_err(|_| wrong())?;
        Ok(Self {
            name: name.to_owned(),
            port: number.or(port).unwrap_or(PORT),
        })
    }

    /// Reads servers with commas between them.
    pub(super) fn parse_all(text: &str, port: Option<u16>) -> Result<Vec<Self>, String> {
        let parts = text.split(',').map(str::trim);
        parts.map(|part| Self::parse(part, port)).collect()
    }
}

/// What an address says.
#[derive(Clone, Default, PartialEq, Eq)]
pub(super) struct Address {
    servers: String,
    pub(super) user: Option<String>,
    pub(super) password: Option<String>,
    pub(super) database: Option<String>,
    /// Database that knows the user.
    pub(super) source: Option<String>,
    /// Name of the replica set.
    pub(super) set: Option<String>,
    pub(super) is_direct: bool,
    pub(super) is_encrypted: bool,
    pub(super) authorities: Option<PathBuf>,
}

impl Address {
    /// Reads `mongodb://user:password@host:27017/database?options`.
    ///
    /// What it says of wrong ones repeats nothing that may be a password (I10). How much a write must be confirmed is not for an
    /// address to say, so options of that kind have no effect.
    pub(super) fn parse(text: &str) -> Result<Self, String> {
        let text = text.trim();
        if text.starts_with("mongodb+srv://") {
            return Err(
                "`mongodb+srv://` asks a name server for the addresses, which is not built; name the servers: Atlas shows such an \
                 address under \"Connect\" for drivers that are older than 3.6"
                    .to_owned(),
            );
        }
        let rest = text.strip_prefix("mongodb://").ok_or_else(|| {
            "is no address; write `mongodb://user:password@host:27017/database`, with `%40` for an `@` in the password"
                .to_owned()
        })?;
        let (rest, options) = rest.split_once('?').unwrap_or((rest, ""));
        // A password may hold a slash that nobody has encoded.
        let (login, rest) = match rest.rsplit_once('@') {
            Some((login, rest)) => (Some(login), rest),
            None => (None, rest),
        };
        let (servers, database) = rest.split_once('/').unwrap_or((rest, ""));
        let decoded = |text: &str| percent_decode_str(text).decode_utf8_lossy().into_owned();
        let present = |text: &str| (!text.is_empty()).then(|| decoded(text));
        let (user, password) = match login {
            Some(login) => {
                let (user, password) = login.split_once(':').unwrap_or((login, ""));
                (present(user), present(password))
            }
            None => (None, None),
        };
        let mut address = Self {
            servers: servers.to_owned(),
            user,
            password,
            database: present(database),
            ..Self::default()
        };
        Host::parse_all(servers, None)
            .map_err(|_| "names no server behind `mongodb://`".to_owned())?;
        for pair in options.split(['&', ';']).filter(|pair| !pair.is_empty()) {
            let (name, value) = pair.split_once('=').unwrap_or((pair, ""));
            address.set_option(&name.to_ascii_lowercase(), decoded(value))?;
        }
        Ok(address)
    }

    fn set_option(&mut self, name: &str, value: String) -> Result<(), String> {
        match name {
            "authsource" => self.source = Some(value),
            "replicaset" => self.set = Some(value),
            "directconnection" => self.is_direct = value == "true",
            "tls" | "ssl" => self.is_encrypted = value == "true",
            "tlscafile" => self.authorities = Some(value.into()),
            "authmechanism" if value != "SCRAM-SHA-256" => {
                return Err(format!(
                    "`authMechanism={value}` is not built; users log in with SCRAM-SHA-256"
                ));
            }
            "tlsallowinvalidcertificates" | "tlsallowinvalidhostnames" | "tlsinsecure"
                if value == "true" =>
            {
                return Err(format!(
                    "`{name}` would let anybody listen; name the authority of the certificate in `tls.ca_file`"
                ));
            }
            "tlscertificatekeyfile" => {
                return Err(
                    "`tlsCertificateKeyFile` is not read; name the files in `tls.certificate_file` and `tls.key_file`"
                        .to_owned(),
                );
            }
            _ => {}
        }
        Ok(())
    }

    /// Returns the servers; those that name no port have this one.
    pub(super) fn hosts(&self, port: Option<u16>) -> Vec<Host> {
        // They were read before.
        let named = Host::parse_all(&self.servers, port).unwrap_or_default();
        if named.is_empty() {
            return vec![Host {
                name: "localhost".to_owned(),
                port: port.unwrap_or(PORT),
            }];
        }
        named
    }
}

/// Returns the servers and TLS file of a connection string; `None` if it is malformed. `port` is the default port.
pub(crate) fn connection_targets(
    text: &str,
    port: Option<u16>,
) -> Option<crate::connection::ConnectionTargets> {
    let address = Address::parse(text).ok()?;
    let hosts = address.hosts(port).into_iter();
    let hosts = hosts.map(|host| (host.name, host.port)).collect();
    Some((hosts, address.authorities.into_iter().collect()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn addresses_are_read_in_all_their_spellings() {
        let address = Address::parse(
            "mongodb://her%40mod:p%2Fw:1@a.example.com,[::1]:7000/shop?replicaSet=rs0&authSource=users&tls=true&w=0",
        );
        let address = address.unwrap();
        let hosts: Vec<String> = address.hosts(None).iter().map(Host::to_string).collect();
        assert_eq!(hosts, ["a.example.com:27017", "[::1]:7000"]);
        let told = [
            address.user,
            address.password,
            address.database,
            address.set,
            address.source,
        ];
        let told = told.map(Option::unwrap_or_default);
        assert_eq!(told, ["her@mod", "p/w:1", "shop", "rs0", "users"]);
        assert!(address.is_encrypted && !address.is_direct);
        let plain = Address::parse("mongodb://db").unwrap();
        assert_eq!(plain.hosts(Some(7))[0].port, 7);
        assert_eq!((plain.user, plain.database), (None, None));
    }

    #[test]
    fn what_is_no_address_is_refused_without_showing_a_password() {
        for (text, part) in [
            ("http://swordfish@db", "write `mongodb://"),
            ("mongodb://u:swordfish@", "names no server"),
            ("mongodb://u:swordfish@db:port", "names no server"),
            (
                "mongodb+srv://u:swordfish@c.example.com/",
                "name the servers",
            ),
            (
                "mongodb://u:swordfish@db/?authMechanism=GSSAPI",
                "SCRAM-SHA-256",
            ),
            ("mongodb://db/?tlsInsecure=true", "tls.ca_file"),
        ] {
            let message = Address::parse(text).err().unwrap_or_default();
            assert!(message.contains(part), "{text}: {message}");
            assert!(!message.contains("swordfish"), "{message}");
        }
    }
}
