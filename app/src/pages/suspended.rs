//! What browsers see instead of every page until a restore is confirmed on the server.

use leptos::prelude::*;
use quorate_domain::text::{CONFIRM_RESTORE, DATA_RESTORED};

use crate::{
    components::notice::warning,
    static_page::{Frame, page},
    words::acknowledgement as words,
};

#[must_use]
pub fn notice(frame: &Frame) -> String {
    page(frame, words::SUSPENDED, None, || {
        warning(DATA_RESTORED, CONFIRM_RESTORE).into_any()
    })
}
