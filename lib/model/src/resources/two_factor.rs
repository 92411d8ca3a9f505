//! Requests and responses of two-factor authentication.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The two-factor authentication status of an account.
#[derive(Serialize, JsonSchema)]
#[schemars(rename = "FactorState")]
pub struct TwoFactorStatus {
    /// Whether two-factor authentication is enabled.
    pub active: bool,
    /// Number of unused recovery codes.
    pub spare_codes: usize,
}

/// Confirms a sensitive change with the caller's password.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "PasswordProof")]
pub struct PasswordConfirmation {
    /// The caller's current password.
    #[schemars(length(max = 1024), extend("writeOnly" = true))]
    pub password: String,
}

/// The TOTP secret for an authenticator app. It is shown only once.
#[derive(Serialize, JsonSchema)]
#[schemars(rename = "FactorOffer")]
pub struct TwoFactorEnrollment {
    /// The secret, for manual entry.
    pub secret: String,
    /// The provisioning URI, for a QR code.
    pub uri: String,
}

/// A code from the authenticator app.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "FactorCode")]
pub struct TwoFactorCodeRequest {
    /// The six-digit code.
    #[schemars(length(max = 40), extend("writeOnly" = true))]
    pub code: String,
}

/// Single-use recovery codes for a lost device. They are shown only once.
#[derive(Serialize, JsonSchema)]
#[schemars(rename = "SpareCodes")]
pub struct RecoveryCodesResponse {
    /// The recovery codes.
    pub spare_codes: Vec<String>,
}
