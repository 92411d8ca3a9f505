//! Hides the command line's passwords in an error that quotes an argument (I10).

use serde_json::Value;

/// The endings of the names of options, URL parameters and libpq keywords that hold a secret.
const SECRET_NAMES: [&str; 11] = [
    "password",
    "passwd",
    "passphrase",
    "pwd",
    "secret",
    "token",
    "secret_key",
    "access_key",
    "account_key",
    "api_key",
    "sig",
];

/// Returns a text or a JSON document without the passwords in this process's arguments.
pub fn hide_passwords(text: &str) -> String {
    let arguments: Vec<String> = std::env::args_os()
        .map(|argument| argument.to_string_lossy().into_owned())
        .collect();
    hide_passwords_of(&arguments, text)
}

/// A password with its delimiters, which keep a short one from matching an ordinary word.
struct Replacement {
    secret: String,
    masked: String,
}

fn hide_passwords_of(arguments: &[String], text: &str) -> String {
    let mut replacements = Vec::new();
    for argument in arguments {
        replacements.extend(login_password(argument));
        replacements.extend(password_before_equals(argument));
        replacements.extend(named_secrets(argument));
    }
    // One password may be the start of another.
    replacements.sort_by_key(|replacement| std::cmp::Reverse(replacement.secret.len()));

    let mut text = text.to_owned();
    for Replacement { secret, masked } in replacements {
        let json = Value::from(secret.as_str()).to_string();
        text = text
            .replace(&json[1..json.len() - 1], &masked)
            .replace(&secret, &masked);
    }
    text
}

/// Finds the password of `user:password@host`, which need not be part of a valid URL.
fn login_password(argument: &str) -> Option<Replacement> {
    let address = argument
        .split_once("://")
        .map_or(argument, |(_, rest)| rest);
    let (login, _) = address.rsplit_once('@')?;

    let Some((_, password)) = login.split_once(':') else {
        // Elsewhere, a login without a colon is a user name.
        let is_token = ["redis://", "rediss://", "nats://"]
            .iter()
            .any(|scheme| argument.contains(scheme));
        return is_token.then(|| Replacement {
            secret: format!("//{login}@"),
            masked: "//***@".to_owned(),
        });
    };
    Some(Replacement {
        secret: format!(":{password}@"),
        masked: ":***@".to_owned(),
    })
}

/// Finds the start of a URL's password, for an error that takes the URL for `key=value`.
fn password_before_equals(argument: &str) -> Option<Replacement> {
    let (_, address) = argument.split_once("://")?;
    let (login, _) = address.rsplit_once('@')?;
    let (key, _) = login.split_once('=')?;
    let (user, _) = key.split_once(':')?;
    Some(Replacement {
        secret: format!("//{key}`"),
        masked: format!("//{user}:***`"),
    })
}

/// Finds each `password=value`. A value may be quoted or contain separators, so the rest of the
/// argument is hidden with it.
fn named_secrets(argument: &str) -> impl Iterator<Item = Replacement> {
    argument.match_indices('=').filter_map(|(equals, _)| {
        let before = argument[..equals].trim_end().to_ascii_lowercase();
        let name = SECRET_NAMES.iter().find(|name| before.ends_with(**name))?;
        let start = before.len() - name.len();
        (equals + 1 < argument.len()).then(|| Replacement {
            secret: argument[start..].to_owned(),
            masked: format!("{}***", &argument[start..=equals]),
        })
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn i10_quoted_arguments_lose_their_passwords() {
        for (argument, expected) in [
            ("postgres://ann:a@db/shop", "postgres://ann:***@db/shop"),
            ("--from=mysql://ann:p@s/\"w@db", "--from=mysql://ann:***@db"),
            ("ann:pw@tcp(db:3306)/shop", "ann:***@tcp(db:3306)/shop"),
            (
                "postgres://db/shop?password=p&w",
                "postgres://db/shop?password=***",
            ),
            ("host=db Password = 'p w'", "host=db Password =***"),
            ("postgres://ann@db:5432/shop", "postgres://ann@db:5432/shop"),
            ("nats://t0ken@broker", "nats://***@broker"),
            ("primary_key=id", "primary_key=id"),
        ] {
            let arguments = [argument.to_owned()];
            assert_eq!(hide_passwords_of(&arguments, argument), expected);

            let json = hide_passwords_of(&arguments, &Value::from(argument).to_string());
            assert_eq!(serde_json::from_str::<String>(&json).unwrap(), expected);
        }
    }
}
