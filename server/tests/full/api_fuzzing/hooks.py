"""Gives Schemathesis what it cannot guess: the names, IDs and revisions of the running server."""

import itertools
import os
import random
import time

import requests
import schemathesis
from schemathesis.openapi.checks import RejectedPositiveData

API = os.environ["QUORATE_URL"] + "/api/v1"
CLUSTER = "real"
SCHEDULE = "yearly"
CHANGES = "/clusters/{name}/changes"
PLANS = "/clusters/{name}/plans"
MAINTENANCE = "/maintenance"
HEADERS = {"Authorization": "Bearer " + os.environ["QUORATE_TOKEN"]}

# Reasons to refuse a request that matches its schema, because they depend on the state of the server or
# on the meaning of a text. `malformed` is never one of them.
REFUSALS = {
    # Unsafe changes, addresses outside `join_allowed`, and texts with invisible characters.
    CHANGES: {"invalid", "refused", "address-not-allowed", "idempotency-key-reused"},
    "/clusters/{name}/preview": {"invalid", "address-not-allowed"},
    PLANS: {"invalid", "refused", "address-not-allowed", "idempotency-key-reused"},
    # Unsafe stops, and durations and reasons, which a dry run does not need.
    MAINTENANCE: {"invalid", "maintenance-blocked"},
    # The digest must be that of the change or the plan.
    "/changes/{id}/cancel": {"invalid"},
    **{
        f"/plans/{{id}}/{verb}": {"invalid", "refused"}
        for verb in ("pause", "resume", "cancel", "confirm", "skip", "claim", "approve", "deny")
    },
    # Hosts and paths must be valid, and the unit must be the one that is configured for the cluster.
    "/clusters/{name}/installations": {"invalid"},
    # The content must be that of the snapshot.
    "/snapshots/{id}/content": {"invalid"},
    # Results that contradict themselves, and texts with invisible characters.
    "/clusters/{name}/restore-tests": {"invalid"},
    "/clusters/{name}/unblock": {"invalid"},
    # An intact log has nothing to acknowledge.
    "/audit/acknowledge": {"invalid"},
    # `size` must be that of a checkpoint.
    "/audit/exports": {"invalid"},
}

choices = random.Random(1)
keys = itertools.count()


def get(path):
    response = requests.get(API + path, headers=HEADERS, timeout=70)
    response.raise_for_status()
    return response.json()


def post(path, body):
    requests.post(API + path, json=body, headers=HEADERS, timeout=70)


def end_open_work():
    """Nobody carries out a manual step or ends a maintenance, so they would block all later changes."""
    for plan in get("/plans?open=true")["items"]:
        post(f"/plans/{plan['id']}/cancel", {})
    for maintenance in get("/maintenance?open=true")["items"]:
        post(f"/maintenance/{maintenance['id']}/end", {"force": True})


def is_example(case):
    return case.meta.phase.name.value == "examples"


def wait_until_idle():
    """A change that is running would make the revision of the next one stale."""
    while any(change["state"] in ("queued", "running") for change in get("/changes")["items"]):
        time.sleep(0.1)


def use_real_path(case):
    parameters = case.path_parameters
    collection = case.path.split("/")[1]
    if "name" in parameters:
        parameters["name"] = SCHEDULE if collection == "schedules" else CLUSTER
    # Step-up requests cannot be listed.
    if "id" in parameters and collection != "login" and (items := get(f"/{collection}")["items"]):
        parameters["id"] = choices.choice(items[:5])["id"]
    if "seq" in parameters:
        parameters["seq"] = choices.randint(1, 3)


def use_real_body(case):
    end_open_work()
    wait_until_idle()
    body = case.body
    view = get(f"/clusters/{CLUSTER}")
    body.pop("group", None)
    if body.get("member") and not is_example(case):
        body["member"] = choices.choice(view["members"])["name"]
    if "reason" in body:
        body["reason"] = "generated"
    if case.path == MAINTENANCE and body.get("members") is not None:
        body.update(cluster=CLUSTER, members=[choices.choice(view["members"])["name"]], duration_ms=60_000)
    if case.path == PLANS:
        body.pop("digest", None)
        body["revision"] = view["revision"]
    if case.path == CHANGES:
        for name in ("fingerprint", "storage", "ticket"):
            body.pop(name, None)
        body["revision"] = view["revision"]
        case.headers["Idempotency-Key"] = f"key-{next(keys)}"


@schemathesis.hook
def before_call(context, case, kwargs):
    """Points three of four requests at things that exist. Invalid parts of a request stay as they are."""
    if case.meta is None or (not is_example(case) and choices.random() < 0.25):
        return
    invalid = {part.value for part, component in case.meta.components.items() if component.mode.is_negative}
    if "path" not in invalid:
        use_real_path(case)
    is_valid = case.meta.generation.mode.is_positive
    if is_valid and (case.path.startswith("/clusters/") or case.path == MAINTENANCE) and isinstance(case.body, dict):
        use_real_body(case)


@schemathesis.hook
def filter_failure(context, failure, case, response):
    if not isinstance(failure, RejectedPositiveData):
        return True
    problem = response.json()
    # Every route refuses a reason with invisible characters, which a schema cannot describe.
    if problem["title"].startswith("the reason contains U+"):
        return False
    return problem["code"] not in REFUSALS.get(case.path, ())
