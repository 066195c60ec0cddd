//! The middleware of all calls: simulates frozen and slow controllers and records the exchanges.

use std::{sync::PoisonError, time::Duration};

use axum::{
    Router,
    body::{Body, to_bytes},
    extract::{Request, State},
    middleware::{Next, from_fn_with_state},
    response::Response,
};

use super::{
    controller::{Controller, Exchange, answer, broken, problem},
    edge, fabric, provider,
    server::wait_while_frozen,
    socket,
};

pub fn routes(controller: Controller) -> Router {
    Router::new()
        .merge(edge::routes())
        .merge(provider::routes())
        .nest("/fabric/v1", fabric::routes().merge(socket::routes()))
        .layer(from_fn_with_state(controller.clone(), record_exchange))
        .with_state(controller)
}

/// The maximum number of recorded exchanges.
const MAX_EXCHANGES: usize = 20_000;

async fn record_exchange(
    State(controller): State<Controller>,
    request: Request,
    next: Next,
) -> Response {
    let Controller { id, simulation, .. } = &controller;
    wait_while_frozen(simulation, id).await;
    let slow = simulation.state().node(id).slow;
    if slow > Duration::ZERO {
        tokio::time::sleep(slow).await;
    }
    let is_socket = request.uri().path().ends_with("/ws-api");
    if is_socket {
        return next.run(request).await;
    }
    let replaced = simulation.state().node(id).replaced_response.clone();
    if let Some((_, (status, body))) = replaced.filter(|(path, _)| path == request.uri().path()) {
        return answer(status, body);
    }
    let (head, body) = request.into_parts();
    let body = to_bytes(body, 1024 * 1024).await.unwrap_or_default();
    let sent_body = serde_json::from_slice(&body).ok();
    let method = head.method.to_string();
    let path = head.uri.path().to_owned();
    let cut_off = simulation.state().timings.cut_off;
    let request = Request::from_parts(head, Body::from(body));
    let response = match tokio::time::timeout(cut_off, next.run(request)).await {
        Ok(response) => response,
        Err(_) => problem(503, "TIMEOUT", "the request timed out", None),
    };
    wait_while_frozen(simulation, id).await;
    let (head, body) = response.into_parts();
    let answer = match to_bytes(body, 8 * 1024 * 1024).await {
        Ok(answer) => answer,
        // The handler breaks the connection on purpose.
        Err(_) => return Response::from_parts(head, broken()),
    };
    let exchange = Exchange {
        node: id.clone(),
        method,
        path,
        request: sent_body,
        status: head.status.as_u16(),
        answer: answer.clone(),
    };
    let mut exchanges = controller
        .exchanges
        .lock()
        .unwrap_or_else(PoisonError::into_inner);
    if exchanges.len() < MAX_EXCHANGES {
        exchanges.push(exchange);
    }
    Response::from_parts(head, Body::from(answer))
}
