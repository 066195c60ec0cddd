//! Cookies that Quorate sets itself, in addition to the session cookie.

use axum::{
    http::{HeaderMap, HeaderValue, header},
    response::Response,
};
use tower_sessions::cookie::SameSite;

use crate::http::state::Console;

/// The name of a cookie in browsers. With https it has the `__Host-` prefix, which binds the cookie
/// to this host.
pub fn name(console: &Console, name: &str) -> String {
    let prefix = if console.secure { "__Host-" } else { "" };
    format!("{prefix}{name}")
}

/// The attributes of a cookie. They are repeated when it is removed, because without `Secure`
/// browsers ignore the removal of a `__Host-` cookie.
pub struct Cookie<'a> {
    pub name: &'a str,
    /// Empty if the cookie is removed.
    pub value: &'a str,
    /// In seconds; 0 removes the cookie.
    pub max_age: u64,
    pub same_site: SameSite,
}

impl<'a> Cookie<'a> {
    pub const fn removed(name: &'a str) -> Self {
        Self {
            name,
            value: "",
            max_age: 0,
            same_site: SameSite::Lax,
        }
    }

    pub fn set(&self, console: &Console, response: &mut Response) {
        let Self {
            name,
            value,
            max_age,
            same_site,
        } = self;
        let secure = if console.secure { "; Secure" } else { "" };
        let text = format!(
            "{name}={value}; Path=/; Max-Age={max_age}; HttpOnly; SameSite={same_site}{secure}"
        );
        if let Ok(value) = HeaderValue::from_str(&text) {
            response.headers_mut().append(header::SET_COOKIE, value);
        }
    }
}

/// The value of a cookie; `None` if there are two.
pub fn value(headers: &HeaderMap, name: &str) -> Option<String> {
    let mut values = headers
        .get_all(header::COOKIE)
        .iter()
        .filter_map(|line| line.to_str().ok())
        .flat_map(|line| line.split(';'))
        .filter_map(|pair| pair.trim().split_once('='))
        .filter(|(found, _)| *found == name)
        .map(|(_, value)| value.to_owned());
    let first = values.next();
    first.filter(|_| values.next().is_none())
}
