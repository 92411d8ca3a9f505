//! Why a request over HTTP has failed, in words for people.

use std::{error::Error, iter::successors};

/// How the layers of the client begin that only say that it has failed.
const LAYERS: [&str; 3] = [
    "error sending request",
    "client error (",
    "tcp connect error",
];

/// Says why a request has failed: all causes but the layers of the client. Take the address out of the error before, since its query may be a secret (I10).
pub fn cause_of_request(error: &(dyn Error + 'static)) -> String {
    let all = successors(Some(error), |&error| error.source());
    let telling: Vec<String> = all
        .map(ToString::to_string)
        .filter(|said| !LAYERS.iter().any(|layer| said.starts_with(layer)))
        .collect();
    if telling.is_empty() {
        return error.to_string();
    }
    telling.join(": ")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{ConnectorError, ErrorKind};

    #[test]
    fn layers_are_left_out_unless_nothing_else_is_said() {
        let layer = |said: &str| ConnectorError::new(ErrorKind::Unavailable, said);
        let connect = layer("client error (Connect)").with_source("Connection refused");
        let whole = layer("error sending request").with_source(connect);
        assert_eq!(cause_of_request(&whole), "Connection refused");
        let alone = layer("error sending request");
        assert_eq!(cause_of_request(&alone), alone.to_string());
    }
}
