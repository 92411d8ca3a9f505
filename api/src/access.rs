//! Access control: passwords, session and API tokens, login rate limiting, the first administrator,
//! and the allow-lists for Editors.

mod attempts;
mod password;
mod policy;
mod setup;
mod token;

pub(crate) use attempts::LoginRateLimiter;
pub(crate) use password::PasswordService;
pub use password::{PasswordError, hash_password};
pub use policy::AccessPolicy;
pub use setup::{FirstAdministratorError, SetupOffer, create_first_administrator, offer_setup};
pub(crate) use setup::{administrator, is_username};
pub(crate) use token::{
    API_TOKEN_PREFIX, constant_time_eq, derive_csrf_token, generate_token, hash_token, hex_encode,
    is_token,
};
