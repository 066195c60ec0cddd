"""Generates a client from the server's OpenAPI description, and promotes a learner with it."""

import os
import pathlib
import subprocess
import sys
import time

API = os.environ["QUORATE_URL"] + "/api/v1"

# The hooks only format the code. A warning means that the generator has left something out.
pathlib.Path("generator.yml").write_text("post_hooks: []")
generate = [sys.executable, "-m", "openapi_python_client", "generate", "--url", f"{API}/openapi.json"]
subprocess.run([*generate, "--meta=none", "--config=generator.yml", "--fail-on-warning"], check=True)
sys.path.insert(0, os.getcwd())

from quorate_client import AuthenticatedClient, models
from quorate_client.api.default import (
    get_change,
    get_cluster,
    list_audit_entries,
    list_clusters,
    preview_change,
    submit_change,
    submit_plan,
)

client = AuthenticatedClient(base_url=API, token=os.environ["QUORATE_TOKEN"], timeout=70)


def wait_for(read, is_done):
    for _ in range(600):
        if is_done(value := read()):
            return value
        time.sleep(0.1)
    raise TimeoutError(value)


[listed] = list_clusters.sync(client=client).items
cluster = wait_for(
    lambda: get_cluster.sync(listed.name, client=client),
    lambda cluster: [member.state for member in cluster.members] == [models.MemberState.IN_STEP] * 4,
)
[learner] = [member for member in cluster.members if member.role == models.Role.LEARNER]

restart = models.SubmitPlanRequest(goal=models.GoalName.RESTART, dry_run=True)
plan = submit_plan.sync(cluster.name, client=client, body=restart)
assert isinstance(plan, models.Plan) and plan.steps, plan

action = {"action": models.Verb.PROMOTE, "member": learner.id}
preview = preview_change.sync(cluster.name, client=client, body=models.PreviewChangeRequest(**action))
request = models.SubmitChangeRequest(**action, fingerprint=preview.fingerprint, reason="From Python")
accepted = submit_change.sync(cluster.name, client=client, body=request, idempotency_key="python")
assert isinstance(accepted, models.AcceptedChange), accepted
change = wait_for(lambda: get_change.sync(accepted.id, client=client), lambda change: change.ended_at)
assert change.state == models.ChangeState.SUCCEEDED, change.outcome

entries = list_audit_entries.sync(client=client, change=change.id).items
assert [entry.kind for entry in entries] == [models.EntryKind.INTENT, models.EntryKind.OUTCOME], entries
assert get_cluster.sync("none", client=client).code == "not-found"
