//! Routes as rows of a table, so that tests can list them.

use axum::{Router, routing::MethodRouter};

use crate::http::state::Console;

/// One method of one path. Tests count the routes in these tables.
pub struct Route {
    method: &'static str,
    path: &'static str,
    handler: MethodRouter<Console>,
}

impl Route {
    pub const fn get(path: &'static str, handler: MethodRouter<Console>) -> Self {
        Self {
            method: "GET",
            path,
            handler,
        }
    }

    pub const fn post(path: &'static str, handler: MethodRouter<Console>) -> Self {
        Self {
            method: "POST",
            path,
            handler,
        }
    }

    pub const fn put(path: &'static str, handler: MethodRouter<Console>) -> Self {
        Self {
            method: "PUT",
            path,
            handler,
        }
    }

    pub const fn name(&self) -> (&'static str, &'static str) {
        (self.method, self.path)
    }
}

/// A router with the routes of a table.
pub fn router_of(routes: Vec<Route>) -> Router<Console> {
    let add = |router: Router<Console>, route: Route| router.route(route.path, route.handler);
    routes.into_iter().fold(Router::new(), add)
}
