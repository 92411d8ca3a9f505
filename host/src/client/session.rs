//! Password sessions, for the few operations that a token cannot perform: creating tokens and
//! changing one's own password.

use hermod_api::ErrorCode;
use hermod_model::resources::{CurrentUserView, LoginRequest};
use reqwest::{Method, header::SET_COOKIE};

use super::{
    ApiClient, ClientCredentials, ClientSecret, PasswordPrompt, ServerAddress, problem, secret,
};
use crate::{console::output, error::CommandError};

/// Returns whether only the second factor is missing.
fn needs_second_factor(failure: &CommandError) -> bool {
    let mut details = failure.details.iter();
    failure.code == ErrorCode::SignIn && details.any(|detail| detail.value["pointer"] == "/code")
}

/// A password session. It is closed after use, and otherwise expires.
pub struct PasswordSession {
    client: ApiClient,
    /// The authenticated user, as reported by the server.
    user: CurrentUserView,
}

impl PasswordSession {
    /// Opens a session.
    pub fn open(
        server: &ServerAddress,
        user: &str,
        password: &ClientSecret,
    ) -> Result<Self, CommandError> {
        let client = ApiClient::new(server.clone(), ClientCredentials::Anonymous)?;
        let login = |code: Option<&str>| {
            let body = LoginRequest {
                username: user.to_owned(),
                password: password.reveal().to_owned(),
                code: code.map(str::to_owned),
            };
            let result = client.request(Method::POST, &["login"]).body(&body);
            result.send_with_headers()
        };
        let result = match login(None) {
            Err(failure) if needs_second_factor(&failure) => {
                let code =
                    secret::read_password(None, PasswordPrompt::Existing("Authenticator code"))?;
                login(Some(code.reveal()))
            }
            result => result,
        };
        let (response, headers) = result.map_err(|failure| match failure.code {
            ErrorCode::SignIn => failure.with_hint(
                "check the username and password. If the platform has no users yet, run `hermod setup` first",
            ),
            _ => failure,
        })?;
        let cookies = headers.get_all(SET_COOKIE).iter();
        let mut cookies = cookies.filter_map(|cookie| cookie.to_str().ok());
        let cookie = cookies.find_map(|cookie| {
            let pair = cookie.split(';').next()?;
            pair.starts_with("hermod_session=")
                .then(|| ClientSecret::new(pair))
        });
        let mut current_user: CurrentUserView = response.parse()?;
        let csrf = current_user.csrf_token.take().map(ClientSecret::new);
        let (Some(cookie), Some(csrf)) = (cookie, csrf) else {
            return Err(problem::unexpected_response(
                server,
                reqwest::StatusCode::OK,
            ));
        };

        let client = ApiClient {
            credentials: ClientCredentials::Session { cookie, csrf },
            ..client
        };
        Ok(Self {
            client,
            user: current_user,
        })
    }

    /// Runs `action` in the session, then closes the session regardless of the result.
    pub fn run_and_close<T>(
        self,
        action: impl FnOnce(&ApiClient, &CurrentUserView) -> Result<T, CommandError>,
    ) -> Result<T, CommandError> {
        let result = action(&self.client, &self.user);
        self.close();
        result
    }

    fn close(self) {
        if let Err(failure) = self.client.post(&["logout"]) {
            // The operation has already finished, and the session expires after 12 hours.
            output::error_line(format!(
                "warning: cannot close the session: {}",
                failure.message
            ));
        }
    }
}
