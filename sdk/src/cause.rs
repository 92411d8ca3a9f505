//! Formats the cause of a failed HTTP request for users.

use std::{error::Error, iter::successors};

/// Prefixes of the HTTP client's wrapper errors, which add no information.
const WRAPPER_PREFIXES: [&str; 3] = [
    "error sending request",
    "client error (",
    "tcp connect error",
];

/// Describes why a request failed by joining its error chain, without the client's wrapper errors.
/// Strip the URL from the error first, because its query string may contain a secret (I10).
pub fn cause_of_request(error: &(dyn Error + 'static)) -> String {
    let chain = successors(Some(error), |&error| error.source());
    let causes: Vec<String> = chain
        .map(ToString::to_string)
        .filter(|message| {
            !WRAPPER_PREFIXES
                .iter()
                .any(|prefix| message.starts_with(prefix))
        })
        .collect();
    if causes.is_empty() {
        return error.to_string();
    }
    causes.join(": ")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{ConnectorError, ErrorKind};

    #[test]
    fn omits_wrapper_errors_unless_there_is_no_other_cause() {
        let layer = |message: &str| ConnectorError::new(ErrorKind::Unavailable, message);
        let connect = layer("client error (Connect)").with_source("Connection refused");
        let wrapped = layer("error sending request").with_source(connect);
        assert_eq!(cause_of_request(&wrapped), "Connection refused");
        let wrapper_only = layer("error sending request");
        assert_eq!(cause_of_request(&wrapper_only), wrapper_only.to_string());
    }
}
