//! Redeems a refresh token, and reads the user's present claims from the response.
//!
//! Providers differ: the response may have a new refresh token or none, and an ID token or none
//! (OpenID Connect Core 12.2).

use async_trait::async_trait;
use quorate_control::{IdentityProvider, Renewal, RenewalAnswer, RenewedClaims};
use quorate_model::Secret;

use super::{
    Oidc, OidcError, id_token,
    provider::{self, Provider, Tokens},
};
use crate::identity::{IdentityError, assertion::names};

#[async_trait]
impl IdentityProvider for Oidc {
    fn issuer(&self) -> &str {
        &self.registration.issuer
    }

    async fn renew(&self, subject: &str, token: &Secret, groups_need_id_token: bool) -> Renewal {
        let mut next_token = None;
        let renewed = async {
            let provider = self.discovery.provider().await?;
            let registration = &self.registration;
            let mut tokens =
                provider::refresh(&self.client, &provider, registration, token).await?;
            next_token = tokens.refresh_token.take();
            self.renewed_claims(&provider, &tokens, subject, groups_need_id_token)
                .await
        };
        let answer = match renewed.await {
            Ok(claims) => RenewalAnswer::Confirmed(claims),
            Err(OidcError::Refused(code)) => RenewalAnswer::Refused(code),
            Err(error) => RenewalAnswer::Missing(error.to_string()),
        };
        Renewal { next_token, answer }
    }
}

impl Oidc {
    async fn renewed_claims(
        &self,
        provider: &Provider,
        tokens: &Tokens,
        subject: &str,
        groups_need_id_token: bool,
    ) -> Result<RenewedClaims, OidcError> {
        if tokens.id_token.is_none() && tokens.access_token.is_none() {
            return Err(OidcError::Malformed);
        }
        let mut renewed = RenewedClaims {
            life: tokens.life,
            ..RenewedClaims::default()
        };
        if let Some(text) = &tokens.id_token {
            let now = u64::try_from(quorate_clock::now().unix_ms() / 1_000).unwrap_or(0);
            let verified =
                id_token::verify(text, &self.expected, &provider.keys, None, now).await?;
            if verified.person.subject != subject {
                return Err(IdentityError::Subject.into());
            }
            renewed.life = Some(self.life_of(&verified.person, now));
            renewed.names = verified.names;
            if verified.has_groups {
                renewed.groups = Some(verified.person.groups);
                return Ok(renewed);
            }
        }
        let userinfo = match self.userinfo(provider, tokens, subject).await {
            Err(_) if groups_need_id_token => None,
            other => other?,
        };
        if let Some(claims) = &userinfo {
            renewed.names.extend(names(claims));
            renewed.groups = self.expected.groups(claims)?;
        }
        // Providers leave the claim out for a user without groups. That counts where the claim used to be.
        if tokens.id_token.is_some() || userinfo.is_some() && !groups_need_id_token {
            renewed.groups = Some(renewed.groups.unwrap_or_default());
        }
        Ok(renewed)
    }
}
