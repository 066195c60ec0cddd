//! Signed assertions of sign-on proxies: what each preset accepts, and known forgeries. Each attack names its
//! source.

mod rotation;
mod settings;
mod signer;

use std::sync::{Arc, Mutex};

use axum::http::{HeaderMap, HeaderName, HeaderValue};
use base64::{Engine as _, engine::general_purpose::URL_SAFE_NO_PAD};
use quorate::identity::{
    AssertedUser, AssertionSource, AssertionVerifier, ExpectedClaims, Identity, IdentityError,
    KeyLocation, KeySource, KeyTimeouts, Preset, SignOnProxy,
};
use quorate_control::RoleMapping;
use rotation::serve;
use serde_json::{Value, json};
pub use signer::{Signer, claims};

/// 2023-11-14, in seconds since 1970.
const NOW: u64 = 1_700_000_000;
const ARN: &str = "arn:aws:elasticloadbalancing:eu-west-1:1:loadbalancer/app/a/1";

const RSA_N: &str = concat!(
    "wKb-oIuBdyIMeLgkfYnXENappKUVWX7VNoLl0WjCgFVnkW_vrDKGVpY9EOGB19kW-Y-AhR0OW7Zn0uwRrCPj8eJn",
    "p6MpyFcZ8bOJU8LdXDnX2u8QuDZ0yZroBNqYDYs0zdj_s4XKflrIZep9MlhkV982goMNWZDKSMufL0PXvWNQImcw",
    "u2r_KAtlns8fio_f4hy1OhCGY21vWIW14FAg3lKtDpKb70D2wZ8BrkS_Rgy0MSOvaNBQXR0DlW13CuD6wive63rg",
    "MikM3HiewhC6U4FBRu5x8_bEQ_HH1y1u_vYfNWJLJl8MGihoJXVW1bnWYfuhmcVSbnpKX3Vwf7ukDw",
);
const RSA_TOKEN: &str = concat!(
    "eyJhbGciOiAiUlMyNTYiLCAia2lkIjogInJzYS0xIiwgInR5cCI6ICJKV1QifQ.eyJpc3MiOiAiaHR0cHM6Ly90Z",
    "WFtLmNsb3VkZmxhcmVhY2Nlc3MuY29tIiwgImF1ZCI6IFsidGFnLTQ3MTQiXSwgInN1YiI6ICI3MzM1ZDQxNyIsI",
    "CJlbWFpbCI6ICJhbm5hQGV4YW1wbGUuY29tIiwgImlhdCI6IDE3MDAwMDAwMDAsICJleHAiOiA0MTAyNDQ0ODAwf",
    "Q.AoTn127gFKPiXn-hCOY5kUW30ucMSKqD_GUOVXJldMbCvxI5LbBjcz-zCoVWN_LKMN9RzyfKJ-F6YnRjrkS2M5",
    "nq_FrZS9AUO_YjLLVRpmBU-U80tRG_oIltzvRdUhid4-Xn69TEdBzkf83_-eVQz7u4L7b9TdP85nARc8wV4IJsWn",
    "EZSV1deWo2xqnFm1BHu-eONH9KMSAgUzdu9QnQYWhRazYwbRRw3Aso7-900zg2Ocsq6tMYAKhvD8PCjRRzcdzg8s",
    "G1AX-3LWEoCPqUKGtJxy96t4d13m-J3dx6vHJGIMniXTt6pBH5BNw-ZLKHByFYXXol1FjHzFo-TxtU7w",
);

fn without(claim: &str) -> Value {
    let mut claims = claims(NOW);
    claims.as_object_mut().unwrap().remove(claim);
    claims
}

fn with(claim: &str, value: impl Into<Value>) -> Value {
    let mut claims = claims(NOW);
    claims[claim] = value.into();
    claims
}

fn keys(location: KeyLocation, timeouts: KeyTimeouts) -> KeySource {
    KeySource::new(location, timeouts).unwrap()
}

fn file(set: &Value) -> (tempfile::TempDir, KeyLocation) {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("jwks.json");
    std::fs::write(&path, set.to_string()).unwrap();
    (folder, KeyLocation::File(path))
}

fn expecting(preset: Preset, source: KeySource) -> Identity {
    let facts = preset.facts();
    Identity::Proxied(Box::new(SignOnProxy {
        assertion_source: AssertionSource::Assertion(AssertionVerifier {
            expected: ExpectedClaims {
                preset,
                header: facts.header.unwrap_or("x-assertion").to_owned(),
                issuer: facts.issuer.unwrap_or("issuer").to_owned(),
                audience: "console".to_owned(),
                signer: (preset == Preset::AwsAlb).then(|| ARN.to_owned()),
                groups_claim: facts.groups_claim.to_owned(),
                leeway: 30,
            },
            keys: source,
        }),
        rules: RoleMapping::default(),
        sign_out: None,
    }))
}

/// The identity that Quorate reads from these headers, from any address.
async fn ask(
    identity: &Identity,
    pairs: &[(&str, &str)],
    now: u64,
) -> Result<Option<AssertedUser>, IdentityError> {
    let mut headers = HeaderMap::new();
    for (name, value) in pairs {
        let name: HeaderName = name.parse().unwrap();
        headers.append(name, HeaderValue::from_bytes(value.as_bytes()).unwrap());
    }
    let presented = identity.take(&mut headers, quorate::identity::PeerCredentials::Nothing);
    let proxied = identity.proxied().unwrap();
    proxied.known(&presented, Some("203.0.113.9"), now).await
}

/// One issuer with one key, in the preset `generic`.
struct SingleKeyIssuer {
    signer: Signer,
    identity: Identity,
    _folder: tempfile::TempDir,
}

fn issuer_with_key() -> SingleKeyIssuer {
    let signer = Signer::new("k1");
    let (folder, location) = file(&json!({ "keys": [signer.jwk()] }));
    let identity = expecting(Preset::Generic, keys(location, KeyTimeouts::default()));
    SingleKeyIssuer {
        signer,
        identity,
        _folder: folder,
    }
}

impl SingleKeyIssuer {
    async fn ask(&self, token: &str) -> Result<Option<AssertedUser>, IdentityError> {
        ask(&self.identity, &[("x-assertion", token)], NOW).await
    }

    async fn verify(&self, claims: &Value) -> Result<Option<AssertedUser>, IdentityError> {
        self.ask(&self.signer.token(claims)).await
    }
}

#[tokio::test]
async fn signed_assertion_identifies_user_and_missing_one_does_not() {
    let issuer_with_key = issuer_with_key();
    let user = issuer_with_key.verify(&claims(NOW)).await.unwrap().unwrap();
    assert_eq!(
        (user.issuer.as_str(), user.subject.as_str()),
        ("issuer", "4711")
    );
    assert_eq!(
        (user.name.as_str(), user.groups.as_slice()),
        ("anna@example.com", &["ops".to_owned()][..])
    );
    assert_eq!(user.until, Some(NOW + 330));
    assert_eq!(ask(&issuer_with_key.identity, &[], NOW).await, Ok(None));
}

#[tokio::test]
async fn each_preset_accepts_only_its_header_and_algorithms() {
    for preset in [
        Preset::Pomerium,
        Preset::GoogleIap,
        Preset::Authentik,
        Preset::Teleport,
    ] {
        let signer = Signer::new("k1");
        let (_folder, location) = file(&json!({ "keys": [signer.jwk()] }));
        let identity = expecting(preset, keys(location, KeyTimeouts::default()));
        let facts = preset.facts();
        let mut claims = claims(NOW);
        claims["iss"] = facts.issuer.unwrap_or("issuer").into();
        claims[facts.groups_claim] = json!(["ops"]);
        let token = signer.token(&claims);
        let header = facts.header.unwrap();
        let user = ask(&identity, &[(header, &token)], NOW)
            .await
            .unwrap()
            .unwrap();
        assert_eq!(user.groups, ["ops"], "{preset:?}");
        assert_eq!(
            ask(&identity, &[("x-assertion", &token)], NOW).await,
            Ok(None),
            "{preset:?}"
        );
    }
}

#[tokio::test]
async fn rejects_cloudflare_assertion_with_changed_byte() {
    let set = json!({ "keys": [{ "kty": "RSA", "kid": "rsa-1", "alg": "RS256", "use": "sig", "n": RSA_N, "e": "AQAB" }] });
    let (_folder, location) = file(&set);
    let Identity::Proxied(mut proxied) = expecting(
        Preset::CloudflareAccess,
        keys(location, KeyTimeouts::default()),
    ) else {
        unreachable!()
    };
    if let AssertionSource::Assertion(assertions) = &mut proxied.assertion_source {
        assertions.expected.issuer = "https://team.cloudflareaccess.com".to_owned();
        assertions.expected.audience = "tag-4714".to_owned();
    }
    let identity = Identity::Proxied(proxied);
    let user = ask(&identity, &[("Cf-Access-Jwt-Assertion", RSA_TOKEN)], NOW).await;
    assert_eq!(user.unwrap().unwrap().subject, "7335d417");
    let (message, signature) = RSA_TOKEN.rsplit_once('.').unwrap();
    let changed = format!("{message}.B{}", &signature[1..]);
    let user = ask(&identity, &[("Cf-Access-Jwt-Assertion", &changed)], NOW).await;
    assert_eq!(user, Err(IdentityError::Signature));
}

/// awslabs/aws-jwt-verify#71: AWS signs the padding too. #109, #180: issuer, client and expiry are in the
/// header. Load balancers of other customers have the same keys, so the signer is pinned.
#[tokio::test]
async fn accepts_padded_aws_assertion_of_pinned_signer_only() {
    let signer = Signer::new("8f9e-1");
    let pem = signer.pem();
    let (url, _asked) = serve(Arc::new(Mutex::new(pem))).await;
    let source = keys(
        KeyLocation::UrlByKey(url.parse().unwrap()),
        KeyTimeouts::default(),
    );
    let identity = expecting(Preset::AwsAlb, source);
    let head = |change: &dyn Fn(&mut Value)| {
        let mut head = json!({ "alg": "ES256", "kid": "8f9e-1", "signer": ARN, "iss": "issuer", "client": "console", "exp": NOW + 120 });
        change(&mut head);
        head
    };
    let body = json!({ "sub": "4711", "email": "a@b.example" });
    let token = signer.padded(&head(&|_| {}), &body);
    assert!(token.contains('='), "the test is about padding: {token}");
    let verify = async |token: &str| ask(&identity, &[("x-amzn-oidc-data", token)], NOW).await;
    assert_eq!(verify(&token).await.unwrap().unwrap().subject, "4711");
    assert_eq!(
        verify(&token.replace('=', "")).await,
        Err(IdentityError::Signature)
    );
    for (change, doubt) in [
        (
            ("signer", json!("arn:of:somebody:else")),
            IdentityError::Signer,
        ),
        (("signer", Value::Null), IdentityError::Signer),
        (("iss", json!("other")), IdentityError::Issuer),
        (("client", json!("other")), IdentityError::Audience),
        (("exp", Value::Null), IdentityError::Incomplete),
        (("exp", json!(NOW - 31)), IdentityError::Expired),
    ] {
        let head = head(&|head: &mut Value| head[change.0] = change.1.clone());
        assert_eq!(
            verify(&signer.padded(&head, &body)).await,
            Err(doubt),
            "{change:?}"
        );
    }
}

/// ASVS 9.1.1 to 9.1.3: algorithms are fixed, and the location of a key is never taken from the assertion.
/// Examples are authentik's `meta-jwks` header and `jku`, `x5u` and `jwk` in a JWT header.
#[tokio::test]
async fn assertion_cannot_choose_its_algorithm_or_key() {
    let issuer_with_key = issuer_with_key();
    let forger = Signer::new("k1");
    let part = |value: Value| URL_SAFE_NO_PAD.encode(value.to_string());
    let unsigned = format!(
        "{}.{}.",
        part(json!({ "alg": "none", "kid": "k1" })),
        part(claims(NOW))
    );
    assert_eq!(
        issuer_with_key.ask(&unsigned).await,
        Err(IdentityError::Algorithm)
    );
    for alg in ["HS256", "es256", "ES512", "RS1", ""] {
        let token = issuer_with_key
            .signer
            .token_with(&json!({ "alg": alg, "kid": "k1" }), &claims(NOW));
        assert_eq!(
            issuer_with_key.ask(&token).await,
            Err(IdentityError::Algorithm),
            "{alg}"
        );
    }
    // A permitted algorithm's name over a signature of another algorithm.
    for alg in ["RS256", "ES384", "EdDSA"] {
        let token = issuer_with_key
            .signer
            .token_with(&json!({ "alg": alg, "kid": "k1" }), &claims(NOW));
        assert_eq!(
            issuer_with_key.ask(&token).await,
            Err(IdentityError::Signature),
            "{alg}"
        );
    }
    let embedded =
        json!({ "alg": "ES256", "kid": "k1", "jwk": forger.jwk(), "jku": "http://127.0.0.1:1/" });
    assert_eq!(
        issuer_with_key
            .ask(&forger.token_with(&embedded, &claims(NOW)))
            .await,
        Err(IdentityError::Signature)
    );
    assert_eq!(
        issuer_with_key.ask(&forger.token(&claims(NOW))).await,
        Err(IdentityError::Signature)
    );
    let nameless = issuer_with_key
        .signer
        .token_with(&json!({ "alg": "ES256" }), &claims(NOW));
    assert_eq!(
        issuer_with_key.ask(&nameless).await,
        Err(IdentityError::UnknownKey)
    );
    let other = issuer_with_key
        .signer
        .token_with(&json!({ "alg": "ES256", "kid": "k2" }), &claims(NOW));
    assert_eq!(
        issuer_with_key.ask(&other).await,
        Err(IdentityError::UnknownKey)
    );
    let critical = json!({ "alg": "ES256", "kid": "k1", "crit": ["b64"], "b64": false });
    let token = issuer_with_key.signer.token_with(&critical, &claims(NOW));
    assert_eq!(
        issuer_with_key.ask(&token).await,
        Err(IdentityError::Malformed)
    );
}

/// By default jsonwebtoken checks claims only if they are present. Quorate requires them.
#[tokio::test]
async fn rejects_assertion_with_missing_or_wrong_claims() {
    let issuer_with_key = issuer_with_key();
    for (claims, doubt) in [
        (without("exp"), IdentityError::Incomplete),
        (without("sub"), IdentityError::Incomplete),
        (without("iss"), IdentityError::Issuer),
        (without("aud"), IdentityError::Audience),
        (with("iss", "issuer/"), IdentityError::Issuer),
        (with("iss", "Issuer"), IdentityError::Issuer),
        (with("iss", json!(["issuer"])), IdentityError::Issuer),
        (with("aud", "console2"), IdentityError::Audience),
        (with("aud", json!([])), IdentityError::Audience),
        (
            with("aud", json!({ "console": 1 })),
            IdentityError::Audience,
        ),
        (with("exp", NOW - 30), IdentityError::Expired),
        (with("exp", 0), IdentityError::Expired),
        (with("exp", -1), IdentityError::Incomplete),
        (with("exp", "4102444800"), IdentityError::Incomplete),
        (with("exp", 1e30), IdentityError::Incomplete),
        (with("nbf", NOW + 31), IdentityError::NotYet),
        (with("iat", NOW + 31), IdentityError::NotYet),
        (with("nbf", "soon"), IdentityError::Malformed),
        (with("sub", ""), IdentityError::Malformed),
        (with("sub", 7), IdentityError::Incomplete),
        (with("sub", "anna\nlocal"), IdentityError::Malformed),
        (with("sub", "a".repeat(257)), IdentityError::Malformed),
        (with("groups", json!([7])), IdentityError::Malformed),
        (
            with("groups", json!({ "admins": true })),
            IdentityError::Malformed,
        ),
        (
            with("groups", json!(["ops\u{202e}"])),
            IdentityError::Malformed,
        ),
    ] {
        assert_eq!(
            issuer_with_key.verify(&claims).await,
            Err(doubt),
            "{claims}"
        );
    }
    for claims in [
        with("exp", NOW - 29),
        with("exp", 1_700_000_100.5),
        with("aud", json!(["other", "console"])),
        with("nbf", NOW + 30),
    ] {
        assert!(
            issuer_with_key.verify(&claims).await.unwrap().is_some(),
            "{claims}"
        );
    }
}

/// oauth2-proxy, Authelia and mod_auth_openidc join groups with an unescaped comma.
#[tokio::test]
async fn group_name_with_separator_is_one_group() {
    let issuer_with_key = issuer_with_key();
    let groups = async |value: Value| {
        issuer_with_key
            .verify(&with("groups", value))
            .await
            .unwrap()
            .unwrap()
            .groups
    };
    assert_eq!(groups(json!(["x,admins"])).await, ["x,admins"]);
    assert_eq!(groups(json!("x,admins|ops")).await, ["x,admins|ops"]);
    assert!(groups(Value::Null).await.is_empty());
    assert!(
        issuer_with_key
            .verify(&without("groups"))
            .await
            .unwrap()
            .unwrap()
            .groups
            .is_empty()
    );
}

#[tokio::test]
async fn rejects_malformed_assertions() {
    let issuer_with_key = issuer_with_key();
    let token = issuer_with_key.signer.token(&claims(NOW));
    let long = "a".repeat(17 * 1024);
    for text in [
        "x",
        ".",
        "..",
        "...",
        "a.b.c",
        &long,
        &format!("{token}."),
        &format!("{token}="),
        &format!("{token} x"),
        &format!("x.{token}"),
        "e30.e30.",
        "W10.W10.W10",
    ] {
        let found = issuer_with_key.ask(text).await;
        assert!(
            matches!(
                found,
                Err(IdentityError::Malformed | IdentityError::Signature)
            ),
            "{text}: {found:?}"
        );
    }
    // A changed claim under the signature of the original.
    let parts: Vec<&str> = token.split('.').collect();
    let other = URL_SAFE_NO_PAD.encode(with("sub", "root").to_string());
    assert_eq!(
        issuer_with_key
            .ask(&format!("{}.{other}.{}", parts[0], parts[2]))
            .await,
        Err(IdentityError::Signature)
    );
}

/// oauth2-proxy CVE-2025-64484, Caddy GHSA-f59h-q822-g45g, gunicorn#2799: `_` and `-` are equivalent.
#[tokio::test]
async fn rejects_duplicate_or_aliased_assertion_header() {
    let issuer_with_key = issuer_with_key();
    let token = issuer_with_key.signer.token(&claims(NOW));
    for names in [
        &["x-assertion", "x-assertion"][..],
        &["x-assertion", "x_assertion"],
        &["x_assertion"],
    ] {
        let pairs: Vec<_> = names.iter().map(|name| (*name, token.as_str())).collect();
        assert_eq!(
            ask(&issuer_with_key.identity, &pairs, NOW).await,
            Err(IdentityError::Ambiguous),
            "{names:?}"
        );
    }
}
