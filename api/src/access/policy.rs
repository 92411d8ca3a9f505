//! The allow-lists that limit which files, variables and servers an Editor can name (I10).

mod address_rule;

use std::{
    net::IpAddr,
    path::{Path, PathBuf},
    time::Duration,
};

use hermod_sdk::access::{ExternalResource, real_path};
use hermod_storage::{
    ObjectKind,
    registry::{self, MetadataRegistry},
};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use address_rule::{AddressRule, NormalizedHost};

/// Placeholder for the node's data directory at the start of a path.
const DATA_DIR: &str = "${data_dir}";

/// Longest wait for DNS when a host name is checked against IP rules.
const DNS_TIMEOUT: Duration = Duration::from_secs(5);

/// The resources that Editors may reference in sources, sinks and steps. Does not apply to
/// Administrators.
///
/// New installations start with the default policy.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct AccessPolicy {
    /// Files and directories for data, TLS files and Unix sockets.
    paths: Vec<String>,
    /// Files and directories for `${file:PATH}` and TLS files.
    secret_files: Vec<String>,
    /// Names for `${env:NAME}`; a final `*` matches any suffix.
    variables: Vec<String>,
    addresses: Vec<AddressRule>,
    /// Whether the machine's cloud identity may be used.
    instance_credentials: bool,
}

impl Default for AccessPolicy {
    fn default() -> Self {
        Self {
            paths: vec![DATA_DIR.to_owned(), "data".to_owned()],
            secret_files: Vec::new(),
            variables: Vec::new(),
            addresses: AddressRule::all_but_link_local(),
            instance_credentials: false,
        }
    }
}

impl AccessPolicy {
    /// Name of the setting that holds the policy.
    pub const SETTING: &str = "access_policy";

    /// Loads the policy. Returns `None` if the installation predates access policies and has not
    /// set one.
    ///
    /// # Errors
    /// Fails if the metadata store cannot be read.
    pub async fn load(
        registry: &MetadataRegistry,
    ) -> Result<Option<Self>, registry::RegistryError> {
        let setting = registry.find(ObjectKind::Setting, Self::SETTING).await?;
        Ok(setting.map(|setting| {
            let value = setting.setting().unwrap_or(&Value::Null);
            // Fail closed: an invalid policy allows nothing.
            Self::parse(value).unwrap_or_else(|_| Self {
                paths: Vec::new(),
                addresses: Vec::new(),
                ..Self::default()
            })
        }))
    }

    /// Returns the policy as the value of its setting.
    pub fn to_value(&self) -> Value {
        serde_json::to_value(self).unwrap_or_default()
    }

    /// Returns whether a rule covers link-local addresses.
    pub fn allows_link_local(&self) -> bool {
        self.addresses.iter().any(AddressRule::covers_link_local)
    }

    pub(crate) fn parse(value: &Value) -> Result<Self, String> {
        let policy = Self::deserialize(value).map_err(|error| error.to_string())?;
        for path in policy.paths.iter().chain(&policy.secret_files) {
            let rest = path.strip_prefix(DATA_DIR).unwrap_or(path);
            if path.is_empty() || rest.contains(['*', '?']) || rest.contains("${") {
                return Err(format!(
                    "`{path}` is not a file or directory; a directory covers everything below it, and `/` covers all"
                ));
            }
        }
        for name in &policy.variables {
            if name.is_empty() || name.strip_suffix('*').unwrap_or(name).contains(['*', '$']) {
                return Err(format!(
                    "`{name}` is not a variable name. Use `NAME`, `PREFIX_*` or `*`"
                ));
            }
        }
        Ok(policy)
    }

    /// Returns the reason an Editor may not use a resource, or `None` if it is allowed.
    pub(crate) async fn denial_reason(
        &self,
        resource: &ExternalResource,
        data_dir: Option<&Path>,
    ) -> Option<String> {
        let is_in = |list: &[String], path: &Path| is_below_any(path, list, data_dir);
        let describe = |path: &Path| format!("the path `{}`", path.display());
        let (is_allowed, description, list) = match resource {
            ExternalResource::Path(path, _) => (is_in(&self.paths, path), describe(path), "paths"),
            ExternalResource::SecretFile(path) => (
                is_in(&self.secret_files, path),
                describe(path),
                "secret_files",
            ),
            ExternalResource::TlsFile(path) => (
                is_in(&self.secret_files, path) || is_in(&self.paths, path),
                describe(path),
                "secret_files",
            ),
            ExternalResource::Variable(name) => (
                self.allows_variable(name),
                format!("the variable `{name}`"),
                "variables",
            ),
            ExternalResource::Address { host, port } => (
                self.allows_address(host, *port).await,
                format!("the address `{host}`"),
                "addresses",
            ),
            ExternalResource::InstanceCredentials => (
                self.instance_credentials,
                "the machine's cloud identity".to_owned(),
                "instance_credentials",
            ),
            _ => (false, "this resource".to_owned(), "paths"),
        };
        (!is_allowed).then(|| {
            let allowed = self.describe_allowed(resource, data_dir);
            format!(
                "the access policy does not allow Editors to use {description}; {allowed}. Ask an administrator to allow it under `{list}` or to save this for you"
            )
        })
    }

    /// Says what an Editor can use instead of a resource.
    fn describe_allowed(&self, resource: &ExternalResource, data_dir: Option<&Path>) -> String {
        let (noun, rules) = match resource {
            ExternalResource::Path(..) => ("paths", self.paths.clone()),
            ExternalResource::SecretFile(_) => ("secret files", self.secret_files.clone()),
            ExternalResource::TlsFile(_) => {
                ("paths", [&self.secret_files[..], &self.paths[..]].concat())
            }
            ExternalResource::Variable(_) => ("variables", self.variables.clone()),
            ExternalResource::Address { .. } => (
                "addresses",
                self.addresses.iter().cloned().map(String::from).collect(),
            ),
            _ => return "it allows credentials that you enter yourself".to_owned(),
        };
        if rules.is_empty() {
            return format!("it allows no {noun}");
        }

        let mut list = rules.join("`, `");
        if let Some(data_dir) = data_dir {
            list = list.replace(DATA_DIR, &real_path(data_dir).to_string_lossy());
        }
        format!("it allows only the {noun} `{list}`")
    }

    fn allows_variable(&self, name: &str) -> bool {
        self.variables.iter().any(|rule| {
            let prefix = rule.strip_suffix('*');
            prefix.map_or(rule == name, |prefix| name.starts_with(prefix))
        })
    }

    async fn allows_address(&self, host: &str, port: Option<u16>) -> bool {
        let allows =
            |host: &NormalizedHost| self.addresses.iter().any(|rule| rule.allows(host, port));
        let host = NormalizedHost::parse(host);
        if allows(&host) {
            return true;
        }
        let NormalizedHost::Name(name) = &host else {
            return false;
        };
        // No lookup is needed if every ordinary address is allowed: connectors reject link-local
        // results themselves.
        let ordinary_rules = AddressRule::all_but_link_local();
        if ordinary_rules
            .iter()
            .all(|rule| self.addresses.contains(rule))
        {
            return true;
        }
        if !self.addresses.iter().any(AddressRule::is_for_ip_addresses) {
            return false;
        }
        let resolved = resolve(name).await;
        !resolved.is_empty()
            && resolved
                .into_iter()
                .all(|ip| allows(&NormalizedHost::Ip(ip)))
    }
}

async fn resolve(name: &str) -> Vec<IpAddr> {
    match tokio::time::timeout(DNS_TIMEOUT, tokio::net::lookup_host((name, 0))).await {
        Ok(Ok(addresses)) => addresses.map(|address| address.ip()).collect(),
        Ok(Err(_)) | Err(_) => Vec::new(),
    }
}

fn is_below_any(path: &Path, roots: &[String], data_dir: Option<&Path>) -> bool {
    let path = real_path(path);
    let expand = |root: &String| match root.strip_prefix(DATA_DIR) {
        Some(rest) => Some(data_dir?.join(rest.trim_start_matches('/'))),
        None => Some(PathBuf::from(root)),
    };
    let mut roots = roots.iter().filter_map(expand);
    roots.any(|root| path.starts_with(real_path(&root)))
}

#[cfg(test)]
mod tests {
    use hermod_sdk::access::FileAccess;
    use serde_json::json;

    use super::*;

    #[tokio::test]
    async fn i10_default_allows_ordinary_servers_but_not_link_local() {
        let policy = AccessPolicy::default();
        for host in "db.example.com 10.1.2.3 192.0.2.1 localhost [::1]".split(' ') {
            assert!(policy.allows_address(host, Some(80)).await, "{host}");
        }
        let denied = "169.254.0.7 2851995655 0xa9fe0007 0251.0376.0.7 169.254.7 169.254.0.7. [::ffff:a9fe:7] \
                       fe80::1%eth0 [FE80::1] fd00:ec2::254 metadata.google.internal. ?";
        for host in denied.split(' ') {
            assert!(!policy.allows_address(host, Some(80)).await, "{host}");
        }
        assert!(!policy.allows_link_local());
    }

    #[tokio::test]
    async fn i10_paths_are_compared_after_links_are_resolved() {
        let data_dir = tempfile::tempdir().unwrap();
        std::os::unix::fs::symlink("/etc", data_dir.path().join("link")).unwrap();
        let policy = AccessPolicy::default();
        for (name, is_allowed) in [("a/b.csv", true), ("../b.csv", false), ("link/x", false)] {
            let resource = ExternalResource::Path(data_dir.path().join(name), FileAccess::Read);
            let reason = policy.denial_reason(&resource, Some(data_dir.path())).await;
            assert_eq!(reason.is_none(), is_allowed, "{name}");
        }
        let secret = ExternalResource::SecretFile(data_dir.path().join("token"));
        assert!(
            policy
                .denial_reason(&secret, Some(data_dir.path()))
                .await
                .is_some()
        );
    }

    #[tokio::test]
    async fn refusal_says_what_is_allowed() {
        let policy = AccessPolicy::parse(&json!({"addresses": ["db.test:5432"]})).unwrap();
        let address = ExternalResource::Address {
            host: "other.test".into(),
            port: None,
        };
        for (resource, expected) in [
            (address, "only the addresses `db.test:5432`"),
            (ExternalResource::Variable("A".into()), "no variables"),
            (
                ExternalResource::Path("/other".into(), FileAccess::Read),
                "only the paths `/hermod-data`, `data`",
            ),
        ] {
            let data_dir = Path::new("/hermod-data");
            let reason = policy
                .denial_reason(&resource, Some(data_dir))
                .await
                .unwrap();
            assert!(reason.contains(expected), "{reason}");
        }
    }

    #[test]
    fn validates_policy() {
        let policy = AccessPolicy::parse(&json!({"variables": ["A", "SHOP_*"]})).unwrap();
        let allowed = ["A", "AB", "SHOP_KEY", "SHOP"].map(|name| policy.allows_variable(name));
        assert_eq!(allowed, [true, false, true, false]);
        assert_eq!(AccessPolicy::parse(&policy.to_value()), Ok(policy));
        for invalid in [
            json!({"path": []}),
            json!({"paths": [""]}),
            json!({"paths": ["/srv/*"]}),
            json!({"variables": ["*_KEY"]}),
            json!({"addresses": ["https://a.example"]}),
        ] {
            assert!(AccessPolicy::parse(&invalid).is_err(), "{invalid}");
        }
    }
}
