//! `s3://` URLs, and the credentials for them.

use std::fmt;

use hermod_connectors::internal::exchange::BucketFiles;
use hermod_host::error::CommandError;
use serde_json::{Value, json};

use super::{document::with_options, error::refused};

/// The options that concern the bucket, and not the files in it.
const OPTIONS: [&str; 13] = [
    "access_key",
    "connect_timeout_ms",
    "endpoint",
    "identity",
    "instance_credentials",
    "kms_key_id",
    "path_style",
    "proxy",
    "region",
    "secret_key",
    "session_token",
    "timeout_ms",
    "tls",
];

/// The variables of AWS's own tools, by the option that they set. A later one wins.
const VARIABLES: [(&str, &str); 4] = [
    ("region", "AWS_DEFAULT_REGION"),
    ("region", "AWS_REGION"),
    ("endpoint", "AWS_ENDPOINT_URL"),
    ("endpoint", "AWS_ENDPOINT_URL_S3"),
];

const CREDENTIAL_VARIABLES: [(&str, &str); 3] = [
    ("access_key", "AWS_ACCESS_KEY_ID"),
    ("secret_key", "AWS_SECRET_ACCESS_KEY"),
    ("session_token", "AWS_SESSION_TOKEN"),
];

/// A folder in a bucket.
pub(crate) struct BucketFolder {
    bucket: String,
    /// Empty, or ends in a slash.
    pub(crate) prefix: String,
    /// `KEY=VALUE` arguments.
    options: Vec<String>,
}

impl BucketFolder {
    /// Splits an `s3://` URL into its folder and its last name, and takes the bucket's options out
    /// of `options`. Returns `None` for any other text.
    pub(crate) fn parse<'a>(
        text: &'a str,
        options: &mut Vec<String>,
    ) -> Result<Option<(Self, &'a str)>, CommandError> {
        let Some(rest) = text.strip_prefix("s3://") else {
            return Ok(None);
        };
        let (bucket, key) = rest.split_once('/').unwrap_or((rest, ""));
        if bucket.is_empty() || bucket.contains(['@', ':']) {
            return Err(refused(
                "an S3 URL has only a bucket and a key, as in `s3://exports/orders.parquet`",
                "set AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and, if needed, AWS_ENDPOINT_URL",
            ));
        }

        let (prefix, name) = key.split_at(key.rfind('/').map_or(0, |end| end + 1));
        let own_options = options.extract_if(.., |option| {
            option
                .split_once('=')
                .is_some_and(|(key, _)| OPTIONS.contains(&key))
        });
        let folder = Self {
            bucket: bucket.to_owned(),
            prefix: prefix.to_owned(),
            options: own_options.collect(),
        };
        Ok(Some((folder, name)))
    }

    /// Returns the last folder's name, or else the bucket's.
    pub(crate) fn name(&self) -> &str {
        self.prefix.rsplit('/').nth(1).unwrap_or(&self.bucket)
    }

    /// Creates the client. Without credentials, requests are unsigned.
    pub(crate) fn open(&self) -> Result<BucketFiles, CommandError> {
        let mut config = with_options(json!({"bucket": self.bucket}), &self.options)?;
        let given = config.clone();
        let has_credentials = ["access_key", "identity", "instance_credentials"]
            .iter()
            .any(|key| given.get(key).is_some());

        let credentials = CREDENTIAL_VARIABLES.iter().filter(|_| !has_credentials);
        for (key, variable) in VARIABLES.iter().chain(credentials) {
            if let Some(value) = variable_value(variable).filter(|_| given.get(key).is_none()) {
                config[key] = value;
            }
        }
        if !has_credentials
            && config.get("access_key").is_none()
            && variable_value("AWS_PROFILE").is_some()
        {
            config["identity"] = json!({"type": "aws", "instance_credentials": true});
        }

        BucketFiles::open(&config).map_err(|error| {
            refused(
                error.report(),
                "`hermod connectors s3` lists the options of a bucket",
            )
        })
    }
}

fn variable_value(name: &str) -> Option<Value> {
    std::env::var(name)
        .ok()
        .filter(|value| !value.is_empty())
        .map(Value::from)
}

impl fmt::Display for BucketFolder {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "s3://{}/{}", self.bucket, self.prefix)
    }
}
