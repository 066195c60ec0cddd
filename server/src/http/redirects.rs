//! Responses that lead to another page. They contain errors as codes, never as text.

use axum::{
    http::{StatusCode, header},
    response::{Html, IntoResponse, Response},
};
use quorate_app::{base::segment, words::access as words};
use quorate_control::ControlError;

use crate::http::state::Console;

/// Redirects to a path within Quorate.
pub fn see_other(console: &Console, to: &str) -> Response {
    let place = [(header::LOCATION, console.path(to))];
    (StatusCode::SEE_OTHER, place).into_response()
}

/// Redirects to a page that shows the error. `next` is the page to open afterwards; empty: none.
pub fn back_with_error(console: &Console, page: &str, code: &str, next: &str) -> Response {
    let next = match local_path(next).as_str() {
        "/" => String::new(),
        next => format!("&next={}", segment(next)),
    };
    see_other(console, &format!("{page}?problem={}{next}", segment(code)))
}

/// The response to a form whose action failed: the step-up challenge that the action needs, or
/// `page` with the error.
pub fn action_failed(console: &Console, page: &str, error: &ControlError) -> Response {
    match error {
        ControlError::StepUpNeeded { ask: Some(ask) } => {
            see_other(console, &format!("/step-up/{}", segment(ask)))
        }
        _ => back_with_error(console, page, &error_code(error), ""),
    }
}

/// The code of an error for a page that shows it. Logs internal errors.
pub fn error_code(error: &ControlError) -> String {
    let problem = error.problem();
    if problem.status >= 500 {
        tracing::error!(code = problem.code, "the action of a form failed: {error}");
    }
    problem.code
}

/// `next` if it is a path within Quorate, otherwise the start page: never another site.
#[must_use]
pub fn local_path(next: &str) -> String {
    // The limit matters because this text from anonymous callers is stored during the sign-in.
    let plain = next.len() <= 2_048
        && next.starts_with('/')
        && !next.starts_with("//")
        && !next.contains(['\\', '\r', '\n', '\t'])
        && next.bytes().all(|byte| byte.is_ascii_graphic())
        // Prevents redirect loops, and URLs with the secret of a one-time link.
        && !next.contains("/sign-in");
    let path = if plain { next } else { "/" };
    path.to_owned()
}

/// A page that continues to `place` at the sign-on provider or proxy `name`, because the response
/// to a form must not redirect to another host.
pub fn sign_out_page(place: &str, name: &str) -> Response {
    let place = escaped(place);
    let name = escaped(name);
    let title = words::SIGNED_OUT_HERE;
    let sentence = words::SIGN_OUT_GOES_ON;
    let html = format!(
        "<!DOCTYPE html><html lang=\"en\"><head><meta charset=\"utf-8\">\
         <meta http-equiv=\"refresh\" content=\"0; url={place}\"><title>{title}</title></head>\
         <body><p>{title}</p><p><a href=\"{place}\">{sentence} {name}</a></p></body></html>"
    );
    Html(html).into_response()
}

fn escaped(text: &str) -> String {
    text.replace('&', "&amp;")
        .replace('<', "&lt;")
        .replace('>', "&gt;")
        .replace('"', "&quot;")
        .replace('\'', "&#39;")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sign_in_never_redirects_to_another_site() {
        for next in [
            "//evil.example",
            "https://evil.example",
            "/\\evil",
            "",
            "/a\r\nb",
            "/sign-in",
            "/q/sign-in/link/x",
        ] {
            assert_eq!(local_path(next), "/", "{next:?}");
        }
        assert_eq!(local_path("/clusters/a?x=1"), "/clusters/a?x=1");
    }
}
