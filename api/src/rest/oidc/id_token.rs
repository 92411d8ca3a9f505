//! Verifies the signature of an ID token against the provider's JSON Web Key Set.

use jsonwebtoken::{
    AlgorithmFamily, DecodingKey, Header, Validation, dangerous, decode, decode_header,
    jwk::{Jwk, PublicKeyUse},
};
use serde::Deserialize;
use serde_json::{Map, Value, json};

use super::{LoginFailure, SignInError, ring_backend};

/// Maximum number of keys tried for one token (I9).
const MAX_CANDIDATE_KEYS: usize = 16;

/// The provider's public keys. Each is parsed separately, so that an unknown key type does not
/// invalidate the set.
#[derive(Deserialize)]
pub(super) struct KeySet {
    #[serde(default)]
    keys: Vec<Value>,
}

/// Returns the claims of a token signed by one of the keys. They still need to be validated with
/// [`OidcClaims::check`](super::claims::OidcClaims::check).
pub(super) fn verify(token: &str, keys: &KeySet) -> Result<Map<String, Value>, SignInError> {
    ring_backend::install();
    let header = header(token)?;
    let mut validation = Validation::new(header.alg);
    validation.required_spec_claims.clear();
    (validation.validate_exp, validation.validate_aud) = (false, false);
    // Keys come only from the key set, never from the token's `jwk`, `jku` or `x5c` header.
    let keys = keys.keys.iter();
    let mut candidates = keys
        .filter_map(|key| Jwk::deserialize(key).ok())
        .filter(|key| may_have_signed(key, &header))
        .filter_map(|key| DecodingKey::from_jwk(&key).ok())
        .filter(|key| key.family() == header.alg.family())
        .take(MAX_CANDIDATE_KEYS);
    let verified = candidates.find_map(|key| decode(token, &key, &validation).ok());
    verified.map(|token| token.claims).ok_or_else(|| {
        invalid("the ID token's signature matches none of the provider's published keys")
    })
}

/// Returns the claims of a token whose provider publishes no keys.
pub(super) fn read_unverified(token: &str) -> Result<Map<String, Value>, SignInError> {
    header(token)?;
    dangerous::insecure_decode_claims(token).map_err(|_| invalid("the ID token is malformed"))
}

/// Reads the header and rejects `none`, which the library does not parse, and shared-secret algorithms.
fn header(token: &str) -> Result<Header, SignInError> {
    let header = decode_header(token).ok();
    let header = header.filter(|header| header.alg.family() != AlgorithmFamily::Hmac);
    header.ok_or_else(|| {
        invalid("the ID token is not signed with a supported algorithm. Configure the provider to use RS256, PS256, ES256 or EdDSA")
    })
}

fn may_have_signed(key: &Jwk, header: &Header) -> bool {
    let key = &key.common;
    let key_id_matches = header.kid.is_none() || key.key_id.is_none() || key.key_id == header.kid;
    let mut usage = key.public_key_use.iter();
    let mut algorithm = key.key_algorithm.iter();
    key_id_matches
        && usage.all(|usage| *usage == PublicKeyUse::Signature)
        && algorithm.all(|algorithm| json!(algorithm) == json!(header.alg))
}

fn invalid(message: &str) -> SignInError {
    SignInError::new(LoginFailure::InvalidToken, message)
}
