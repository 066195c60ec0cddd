//! Calls that are reserved for later versions.

use axum::routing::post;

use crate::http::{guards::problems::HttpError, router::Route};

pub fn routes() -> [Route; 2] {
    [
        Route::post("/changes/{id}/pause", post(not_in_this_version)),
        Route::post("/changes/{id}/resume", post(not_in_this_version)),
    ]
}

async fn not_in_this_version() -> HttpError {
    HttpError::not_in_this_version()
}
