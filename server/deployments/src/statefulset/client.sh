# shellcheck shell=sh disable=SC2016,SC2153
# The part of a task that runs on the user's machine, with kubectl. It calls the functions of `pod.sh` by name.
# That machine may be a Mac, whose `sh` is bash 3.2 and whose tools have no GNU options.
#
# Kubernetes cannot keep one pod of a StatefulSet off, and a deleted pod returns only when all lower ones are ready.
# So data changes under the running member, whose container then restarts.

namespaced() {
  kubectl --namespace "$NAMESPACE" "$@"
}

of_set() {
  namespaced get statefulset "$STATEFULSET" --output "jsonpath=$1"
}

# Takes what it waits for, a condition, and seconds.
await_condition() {
  end=$(($(date +%s) + ${3:-330}))
  until "$2"; do
    [ "$(date +%s)" -lt "$end" ] || fail "Timeout: $1. For the cause, run: kubectl --namespace $NAMESPACE events"
    sleep 2
  done
}

name_context() {
  say "Context: $(kubectl config view --minify --output 'jsonpath={.current-context}')"
}

read_set() {
  found=$(of_set '{.spec.replicas}|{.metadata.annotations.quorate-former-replicas}|{.spec.persistentVolumeClaimRetentionPolicy.whenScaled}|{.spec.ordinals.start}|{.spec.volumeClaimTemplates[*].metadata.name}|{.spec.template.spec.containers[0].name}|{.metadata.uid}') ||
    fail "Cannot read the StatefulSet $STATEFULSET. Check your context, and [clusters.hosts]."
  IFS='|' read -r REPLICAS FORMER_REPLICAS WHEN_SCALED first VOLUMES first_container SET_UID <<END
$found
END
  [ "${first:-0}" = 0 ] || fail "$STATEFULSET begins with pod $first (spec.ordinals), which Quorate does not support. Nothing was changed."
  # Somebody else has scaled it back, or further.
  [ "${FORMER_REPLICAS:-$REPLICAS}" -ge "$REPLICAS" ] || FORMER_REPLICAS=$REPLICAS
  CONTAINER=${CONTAINER:-$first_container}
  OF_CONTAINER=".spec.template.spec.containers[?(@.name==\"$CONTAINER\")]"
  MOUNT=$(of_set "{$OF_CONTAINER.volumeMounts[?(@.name==\"$VOLUME\")].mountPath}")
  [ -n "$MOUNT" ] || fail "The container $CONTAINER has no volume $VOLUME. $REMEDY"
}

read_pod() {
  status=".status.containerStatuses[?(@.name==\"$CONTAINER\")]"
  found=$(namespaced get pod "$POD" --ignore-not-found --output "jsonpath={.metadata.uid}|{.metadata.deletionTimestamp}|{.spec.nodeName}|{$status.containerID}|{$status.state.running.startedAt}|{$status.state.waiting.reason}|{.metadata.labels.controller-revision-hash}") || exit
  IFS='|' read -r POD_UID DELETED_AT NODE CONTAINER_ID STARTED_AT WAITS_FOR REVISION <<END
$found
END
}

# A deleted claim stays until its pod has stopped, which the printed deletion does not wait for.
has_claim() {
  for _ in $(seq 30); do
    found=$(namespaced get pvc "$VOLUME-$POD" --ignore-not-found --output 'jsonpath={.status.phase}{.metadata.deletionTimestamp}') || exit
    case $found in
    Bound) return 0 ;;
    "" | Pending) return 1 ;;
    Lost) break ;;
    esac
    sleep 2
  done
  fail "The claim $VOLUME-$POD has lost its volume, or is being deleted. If its data is lost, delete the claim and the pod $POD."
}

# Also true without a claim.
is_claim_settled() {
  found=$(namespaced get pvc "$VOLUME-$POD" --ignore-not-found --output 'jsonpath={.metadata.deletionTimestamp}') || exit
  [ -z "$found" ]
}

require_claim() {
  has_claim || fail "$POD has no volume, and so no data."
}

# Takes a pod, and functions.
in_pod() {
  target=$1
  shift
  pod_script | namespaced exec --stdin "$target" --container "$CONTAINER" -- env "MOUNT=$MOUNT" "CONTAINER_ID=${CONTAINER_ID:-}" sh -s "$@"
}

# Takes a pod. One that cannot be read counts as ready, so that an error does not skip a check.
is_ready() {
  found=$(namespaced get pod "$1" --ignore-not-found --output 'jsonpath={.status.conditions[?(@.type=="Ready")].status}{.metadata.deletionTimestamp}') || return 0
  [ "$found" = True ]
}

# The status of the StatefulSet also counts pods that are stopping, or gone already.
print_ready_pod() {
  [ -n "$(of_set '{.status.readyReplicas}')" ] || return 1
  for number in $(seq 0 "$REPLICAS"); do
    if is_ready "$STATEFULSET-$number"; then
      echo "$STATEFULSET-$number"
      return
    fi
  done
  return 1
}

# Production and staging often have the same names, but seldom the same IDs.
check_identity() {
  stranger='' has_response=false
  for number in $(seq 0 "$REPLICAS"); do
    case $(in_pod "$STATEFULSET-$number" print_identity 2>/dev/null) in
    same) return ;;
    other) stranger=$STATEFULSET-$number ;;
    unknown) has_response=true ;;
    esac
  done
  [ -z "$stranger" ] || fail "$stranger in this context belongs to another cluster. Select the right one: kubectl config use-context NAME"
  if [ "$has_response" = false ] && ready_pod=$(print_ready_pod); then
    in_pod "$ready_pod" print_identity || true
    fail "Pods are ready, but their own command line does not reach them. You need the right to exec, and the API must also listen on 127.0.0.1."
  fi
}

# A sealed pod may show no ID, and a copy of the cluster has the same ones. No other StatefulSet has this UID.
# The user's word for a context does not overrule a known UID: it may be left over in their shell.
require_known_set() {
  [ -z "$KNOWN_UID" ] || [ "$SET_UID" != "$KNOWN_UID" ] || return 0
  context=$(kubectl config view --minify --output 'jsonpath={.current-context}' 2>/dev/null) || true
  context=${context:-none}
  expected=$context${KNOWN_UID:+/$SET_UID}
  [ "${QUORATE_CONTEXT:-}" != "$expected" ] || return 0
  cause="Quorate has no record of the StatefulSet $STATEFULSET, so the one in the context $context may belong to another cluster."
  [ -z "$KNOWN_UID" ] || cause="$STATEFULSET in the context $context is not the StatefulSet that Quorate has inspected. It belongs to another cluster, or was created again."
  fail "$cause Nothing was changed.
To select another context, run: kubectl config use-context NAME
Only if this one is right, confirm it, and run this command again: export QUORATE_CONTEXT='$expected'"
}

# Takes the arguments of `kubectl auth can-i`.
require_right() {
  namespaced auth can-i --quiet "$@" || fail "You need this right in the namespace $NAMESPACE: $*"
}

member_responds() {
  read_pod
  [ -n "$STARTED_AT" ] && [ -z "$DELETED_AT" ] && in_pod "$POD" api_responds 2>/dev/null
}

# A container that crashes in a loop runs only for moments.
can_enter_member() {
  ! member_responds || return 0
  [ -z "$DELETED_AT" ] || delete_pod
  [ -n "$STARTED_AT" ] || return 1
  ! namespaced exec "$POD" --container "$CONTAINER" -- sleep 5 || return 0
  before=$STARTED_AT
  sleep 3
  read_pod
  [ "$STARTED_AT" != "$before" ] || fail_on_node
  return 1
}

fail_on_node() {
  fail "$POD on the node $NODE does not respond. If that node is switched off, run: kubectl taint node $NODE node.kubernetes.io/out-of-service=nodeshutdown:NoExecute"
}

is_pod_gone() {
  read_pod
  [ "$POD_UID" != "$doomed" ]
}

delete_pod() {
  read_pod
  doomed=$POD_UID
  [ -n "$doomed" ] || return 0
  [ -n "$DELETED_AT" ] || namespaced delete pod "$POD" --ignore-not-found --wait=false >/dev/null || exit
  (await_condition "$POD does not end" is_pod_gone 120) || fail_on_node
  read_pod
}

# Takes the metadata, the type of a patch, and that patch for the spec.
print_pod() {
  of_set '{.spec.template}' | sed 's/^{/{"apiVersion":"v1","kind":"Pod",/' |
    namespaced patch --local --filename - --output json --type "$2" --patch "{\"metadata\":$1,\"spec\":$3}"
}

print_volume() {
  echo "{\"name\":\"$1\",\"persistentVolumeClaim\":{\"claimName\":\"$1-$POD\"}}"
}

# It has the member's image, user and node, but not its labels, so no Service leads to it.
print_temporary_pod() {
  found=$(of_set "{$OF_CONTAINER.image}|{$OF_CONTAINER.securityContext}|{$OF_CONTAINER.volumeMounts[?(@.name==\"$VOLUME\")]}|{range .spec.template.spec.tolerations[*]}{@},{end}")
  IFS='|' read -r image security mount tolerations <<END
$found
END
  print_pod "{\"name\":\"quorate-$POD-$$\",\"labels\":null,\"annotations\":null}" merge "{
    \"containers\": [{\"name\": \"$CONTAINER\", \"image\": \"$image\", \"imagePullPolicy\": \"IfNotPresent\", \"command\": [\"sleep\", \"3600\"],
      \"securityContext\": ${security:-null}, \"volumeMounts\": [$mount],
      \"resources\": {\"requests\": {\"cpu\": \"10m\", \"memory\": \"32Mi\"}, \"limits\": {\"cpu\": \"1\", \"memory\": \"256Mi\"}}}],
    \"volumes\": [$(print_volume "$VOLUME")], \"nodeName\": \"$NODE\",
    \"tolerations\": [$tolerations {\"key\": \"node.kubernetes.io/unschedulable\", \"operator\": \"Exists\"}],
    \"affinity\": {\"podAntiAffinity\": null}, \"topologySpreadConstraints\": null, \"initContainers\": null, \"readinessGates\": null,
    \"automountServiceAccountToken\": false, \"restartPolicy\": \"Never\", \"terminationGracePeriodSeconds\": 1}" |
    namespaced label --local --filename - --output json "quorate-task-for=$POD"
}

# The StatefulSet creates both again at once. kubectl can miss that, and would then wait for the new ones to go.
print_claim_deletion() {
  echo "kubectl --namespace $NAMESPACE delete --ignore-not-found --wait=false pvc/$VOLUME-$POD pod/$POD"
}

# As long as the claim exists, Kubernetes may start the member with its data.
fail_on_volume() {
  namespaced events --for "pod/$PLACE" >&2 || true
  fail "A temporary pod for the claim $VOLUME-$POD does not start. Its events are above. The data is unchanged.
Only if that volume is lost for good, delete it: $(print_claim_deletion)"
}

# Sets PLACE to a running pod with the member's volume. A killed script may have left its temporary pod.
enter_volume() {
  namespaced delete pod --selector "quorate-task-for=$POD" --timeout 1m >/dev/null
  PLACE=$POD
  ! can_enter_member || return 0
  PLACE=quorate-$POD-$$
  trap leave_volume EXIT
  trap 'exit 1' INT TERM
  print_temporary_pod | namespaced create --validate=false --filename - >/dev/null
  namespaced wait pod "$PLACE" --for condition=PodScheduled --timeout 1m >/dev/null || fail_on_volume
  namespaced wait pod "$PLACE" --for condition=Ready --timeout 3m >/dev/null || fail_on_volume
}

leave_volume() {
  [ "$PLACE" = "$POD" ] || namespaced delete pod "$PLACE" --ignore-not-found --timeout 1m >/dev/null
}

# Takes the checks of the data that the plan depends on. Before the user has confirmed, it creates no pod for them.
check_volume() {
  require_right create pods --subresource exec
  require_right delete pods
  read_pod
  print_temporary_pod | namespaced create --validate=false --dry-run=server --filename - >/dev/null ||
    fail "This task may need a temporary pod, and cannot create one. The cause is above."
  case $(of_set "{$OF_CONTAINER.livenessProbe.httpGet.path}") in
  "" | *sealedcode=2*uninitcode=2* | *uninitcode=2*sealedcode=2*) ;;
  *) say "warning: The liveness probe restarts a sealed or empty pod, which interrupts this task. Add sealedcode=204&uninitcode=204 to server.livenessProbe.path." ;;
  esac
  has_claim || return 0
  if can_enter_member; then
    in_pod "$POD" check_data "$@"
  elif [ -n "${is_preview:-}" ]; then
    say "warning: $POD does not run, so the plan needs a temporary pod that can mount its volume.$([ -z "$POD_UID" ] || [ -n "$NODE" ] ||
      echo " The pod has no node. If that volume is lost, delete its claim and its pod first.")"
  elif [ $# != 0 ]; then
    enter_volume
    in_pod "$PLACE" check_data "$@"
    leave_volume
  fi
}

# Without a claim, only the StatefulSet can record the task. What a later claim has is new data.
empty_volume() {
  record=$(of_set "{.metadata.annotations.quorate-emptied-$NUMBER}")
  if ! has_claim; then
    namespaced annotate statefulset "$STATEFULSET" --overwrite "quorate-emptied-$NUMBER=$JOB" >/dev/null
  elif [ "$record" != "$JOB" ]; then
    change_volume clear_interrupted_move move_aside
  fi
}

# Takes the functions that change the data. Afterwards, no process has the former data open.
change_volume() {
  enter_volume
  in_pod "$PLACE" check_data begin_job "$@"
  outdated=$(in_pod "$PLACE" print_outdated_container)
  leave_volume
  if [ "$PLACE" != "$POD" ]; then
    delete_pod
  elif [ "$outdated" = "$CONTAINER_ID" ]; then
    # The command ends with the container.
    in_pod "$POD" end_process 2>/dev/null || true
    await_condition "$POD does not restart" has_new_container
  fi
}

has_new_container() {
  member_responds && [ "$CONTAINER_ID" != "$outdated" ]
}

# Takes the replicas, and those to return to.
scale_to() {
  former=null
  [ -z "$2" ] || former=\"$2\"
  namespaced patch statefulset "$STATEFULSET" --field-manager quorate --type merge >/dev/null \
    --patch "{\"metadata\":{\"annotations\":{\"quorate-former-replicas\":$former}},\"spec\":{\"replicas\":$1}}"
  [ "$REPLICAS" = "$1" ] || say "Scaled $STATEFULSET from $REPLICAS to $1.${2:+ A later step returns to $2.}"
  REPLICAS=$1 FORMER_REPLICAS=$2
}

# Each change of the status reorders the managers.
remove_field_manager() {
  managers=$(of_set '{range .metadata.managedFields[*]}{.manager}{"\n"}{end}') || return
  index=$(echo "$managers" | awk '$0 == "quorate" { print NR - 1 }')
  entry=/metadata/managedFields/$index
  [ -z "$index" ] || namespaced patch statefulset "$STATEFULSET" --type json >/dev/null 2>&1 \
    --patch "[{\"op\":\"test\",\"path\":\"$entry/manager\",\"value\":\"quorate\"},{\"op\":\"remove\",\"path\":\"$entry\"}]"
}

# Like scale_to. While Quorate manages the replicas, Helm 4 refuses to change them.
undo_scaling() {
  scale_to "$@"
  await_condition "the field manager quorate stays in $STATEFULSET" remove_field_manager 30
}

check_can_scale() {
  require_right patch "statefulset/$STATEFULSET"
}

check_can_stop_pods() {
  check_can_scale
  [ "$WHEN_SCALED" != Delete ] ||
    fail "This plan scales $STATEFULSET down for a while, and Kubernetes would then delete claims with data that is still needed. Set persistentVolumeClaimRetentionPolicy.whenScaled to Retain first; in Helm, it is under server."
  # A pod on a dead node would never end.
  own=$POD
  for number in $(seq 0 "$REPLICAS"); do
    POD=$STATEFULSET-$number
    can_enter_member || true
  done
  POD=$own
}

# A rebuild first moves the data of the other pods aside. Ready pods without a trace of that are a cluster that works.
require_retired_pods() {
  intact=
  for number in $(seq 0 "$REPLICAS"); do
    other=$STATEFULSET-$number
    if [ "$other" = "$POD" ] || ! is_ready "$other"; then continue; fi
    if [ "$(of_set "{.metadata.annotations.quorate-emptied-$number}")" = "$JOB" ] || in_pod "$other" has_begun_job 2>/dev/null; then return 0; fi
    intact=$other
  done
  [ -z "$intact" ] || fail "$intact is ready, and this plan has not moved its data aside. So this step is not the current one, and nothing was changed."
}

require_scaled_down() {
  if [ -z "$FORMER_REPLICAS" ]; then
    fail "No recovery keeps $STATEFULSET scaled down. So this step is not the current one, and nothing was changed."
  elif [ "$REPLICAS" -gt 1 ]; then
    fail "$STATEFULSET has grown to $REPLICAS replicas since a recovery has scaled it down, so nothing was changed. Only if the plan still waits at this step, scale it to 1 first."
  fi
}

# Takes the number of pods that stay. STOPPED_BY lists the jobs that have scaled down, the latest last. A rebuild
# scales to 1 and later to 0; an undo begins with 0.
require_current_stop() {
  STOPPED_BY=$(of_set '{.metadata.annotations.quorate-stopped-by}')
  case "$1 $STOPPED_BY " in
  *" $JOB ") require_scaled_down ;;
  *" $JOB "*) fail "A later plan has scaled $STATEFULSET. Use the scripts of that plan." ;;
  "1 "*) require_retired_pods ;;
  *) case $JOB in undo-*) ;; *) require_scaled_down ;; esac ;;
  esac
}

# Takes the number of pods that stay. Kubernetes itself deletes none while a lower one is not ready.
scale_down_for_now() {
  require_current_stop "$1"
  scale_to "$1" "${FORMER_REPLICAS:-$REPLICAS}"
  [ "${STOPPED_BY##* }" = "$JOB" ] ||
    namespaced annotate statefulset "$STATEFULSET" --overwrite "quorate-stopped-by=${STOPPED_BY:+$STOPPED_BY }$JOB" >/dev/null
  number=$1 pods=
  while [ "$number" -lt "$FORMER_REPLICAS" ]; do
    pods="$pods $STATEFULSET-$number"
    number=$((number + 1))
  done
  # shellcheck disable=SC2086
  [ -z "$pods" ] || namespaced delete pod $pods --ignore-not-found --timeout 5m >/dev/null
}

scale_back() {
  [ -z "$FORMER_REPLICAS" ] || undo_scaling "$FORMER_REPLICAS" ""
}

# Takes a number.
require_no_pod_after() {
  [ "$REPLICAS" -le $(($1 + 1)) ] ||
    fail "$STATEFULSET has $REPLICAS replicas, and this would also stop the pods after $STATEFULSET-$1, which may have data that is still needed. If they have none, scale it to $(($1 + 1)) first."
}

# A removed member returns only without its data. A script leaves a record in the volume for that, but a pod with a
# new claim may also join by itself.
require_claim_of_plan() {
  if [ -z "$PLANNED_AT" ] || ! is_ready "$POD"; then return 0; fi
  created=$(namespaced get pvc "$VOLUME-$POD" --output 'jsonpath={.metadata.creationTimestamp}')
  ! is_later "$created" "$PLANNED_AT" ||
    fail "$POD is ready, and its claim is newer than this plan. It has joined again, so nothing was changed. To shrink $STATEFULSET, plan a new resize."
}

scale_down() {
  require_no_pod_after "$NUMBER"
  if [ "$REPLICAS" -gt "$NUMBER" ] && [ "$(of_set "{.metadata.annotations.quorate-removed-$NUMBER}")" = "$JOB" ]; then
    fail "This script has run before, and $STATEFULSET has grown since. $POD may be a member again, so nothing was changed. To shrink it, plan a new resize."
  fi
  require_claim_of_plan
  [ "$REPLICAS" -le "$NUMBER" ] || scale_to "$NUMBER" ""
  namespaced annotate statefulset "$STATEFULSET" --overwrite "quorate-removed-$NUMBER=$JOB" >/dev/null
  delete_pod
  if [ "$WHEN_SCALED" = Delete ]; then
    say "The policy of $STATEFULSET makes Kubernetes delete the claims of $POD."
  elif has_claim; then
    # Otherwise the next scaling would start a removed member.
    empty_volume
    say "The claim $VOLUME-$POD stays. Delete it when you no longer need that data."
  fi
}

# The StatefulSet adopts a pod with its labels and the right name.
create_member_pod() {
  volumes=
  for name in $VOLUMES; do volumes=${volumes:+$volumes,}$(print_volume "$name"); done
  revision=$(of_set '{.status.updateRevision}')
  service=$(of_set '{.spec.serviceName}')
  print_pod "{\"name\":\"$POD\",\"labels\":{\"controller-revision-hash\":\"$revision\",\"statefulset.kubernetes.io/pod-name\":\"$POD\",\"apps.kubernetes.io/pod-index\":\"$NUMBER\"}}" \
    strategic "{\"hostname\":\"$POD\",\"subdomain\":\"$service\",\"volumes\":[$volumes]}" |
    namespaced create --validate=false --filename - >/dev/null || { read_pod && [ -n "$POD_UID" ]; }
  say "Created $POD from the template of $STATEFULSET, which waits for a lower pod."
}

is_scheduled() {
  read_pod
  [ -n "$NODE" ]
}

# A plan removes the old member before the new one starts, so it must know first that the pod can run.
require_node() {
  read_pod
  if [ -z "$POD_UID" ] || (await_condition "$POD has no node" is_scheduled 30) 2>/dev/null; then return 0; fi
  cause=$(namespaced get pod "$POD" --ignore-not-found --output 'jsonpath={.status.conditions[0].message}')
  fail "Kubernetes cannot schedule $POD${cause:+: $cause}
Nothing was changed. Make room for it on a node. Only if its volume is lost for good, delete it: $(print_claim_deletion)"
}

has_started() {
  ! member_responds || return 0
  case $WAITS_FOR in
  ImagePullBackOff | ErrImageNeverPull | InvalidImageName)
    fail "$POD cannot start: $WAITS_FOR. Correct the image in the StatefulSet (in Helm, server.image), and repeat this step."
    ;;
  esac
  return 1
}

start_pod() {
  read_pod
  # With OnDelete, a pod that cannot start would never get the corrected template.
  [ -n "$STARTED_AT" ] || [ "$REVISION" = "$(of_set '{.status.updateRevision}')" ] || delete_pod
  replicas_before=$REPLICAS
  [ "$REPLICAS" -gt "$NUMBER" ] || scale_to $((NUMBER + 1)) "$FORMER_REPLICAS"
  for _ in 1 2 3 4 5; do
    read_pod
    [ -z "$POD_UID" ] || break
    sleep 1
  done
  if [ -z "$POD_UID" ] && has_claim; then create_member_pod; fi
  if ! (await_condition "$POD has no node" is_scheduled 120); then
    cause=$(namespaced get pod "$POD" --ignore-not-found --output 'jsonpath={.status.conditions[0].message}')
    # A pending pod would use up the disruption budget.
    [ "$WHEN_SCALED" = Delete ] || [ "$REPLICAS" = "$replicas_before" ] || undo_scaling "$replicas_before" "$FORMER_REPLICAS"
    fail "${cause:-Kubernetes creates $POD only when all lower pods are ready.}"
  fi
  await_condition "$POD does not start" has_started
  say "$POD runs on the node $NODE."
}

# Outside of a plan, nothing may scale: a recovery keeps former voters off that way.
require_replica() {
  [ "$REPLICAS" -gt "$NUMBER" ] || fail "$STATEFULSET is scaled to $REPLICAS, so $POD must not run. Nothing was changed."
}

start_waiting_pod() {
  require_replica
  require_claim
  start_pod
}

# A run that did not finish leaves its volume available, and reserved for the claim.
find_released_volume() {
  found=$(kubectl get pv --output 'jsonpath={range .items[?(@.status.phase!="Bound")]}{.status.lastPhaseTransitionTime}|{.metadata.creationTimestamp}|{.metadata.name}|{.spec.persistentVolumeReclaimPolicy}|{.spec.claimRef.namespace}/{.spec.claimRef.name}|{.status.phase}{"\n"}{end}')
  found=$(echo "$found" | grep -F "|$NAMESPACE/$VOLUME-$POD|Available" || echo "$found" | grep -F "|$NAMESPACE/$VOLUME-$POD|") ||
    fail "$POD has no released volume. Nothing was changed."
  IFS='|' read -r RELEASED_AT _ RELEASED policy _ <<END
$(echo "$found" | LC_ALL=C sort -t '|' -k 1,1 -k 2,2 | tail -n 1)
END
  [ "$policy" = Retain ] || fail "Kubernetes erases $RELEASED, the last volume of $POD: its reclaim policy is $policy. Nothing was changed."
}

print_bound_volume() {
  namespaced get pvc "$VOLUME-$POD" --ignore-not-found --output 'jsonpath={.spec.volumeName}'
}

# A damaged database looks like none, so the volume must outlive its claim.
retain_present_volume() {
  present=$(print_bound_volume)
  [ -n "$present" ] || return 0
  kubectl patch pv "$present" --type merge --patch '{"spec":{"persistentVolumeReclaimPolicy":"Retain"}}' >/dev/null
  say "The volume $present stays. Delete it when you no longer need it."
}

# The StatefulSet does the same, but only when all lower pods are ready.
create_claim() {
  labels=$(of_set '{.spec.selector.matchLabels}')
  cause=$(of_set "{.spec.volumeClaimTemplates[?(@.metadata.name==\"$VOLUME\")]}" |
    namespaced patch --local --filename - --output json --type merge --patch "{\"metadata\":{\"name\":\"$VOLUME-$POD\",\"labels\":${labels:-null}}}" |
    namespaced create --validate=false --filename - 2>&1) || namespaced get pvc "$VOLUME-$POD" >/dev/null 2>&1 || fail "$cause"
}

# Even the last released volume can be from an earlier incident, which only the user knows.
bind_former_volume() {
  require_replica
  require_right create persistentvolumeclaims
  require_right delete persistentvolumeclaims
  check_volume require_unused_volume
  find_released_volume
  [ "${QUORATE_VOLUME:-}" = "$RELEASED" ] ||
    fail "The last volume that $POD has released is $RELEASED${RELEASED_AT:+, at $RELEASED_AT}. Nothing was changed yet.
If the pod has been a member on another volume since then, do not use this one: the cluster could lose writes.
Otherwise confirm it, and run this command again: export QUORATE_VOLUME=$RELEASED"
  retain_present_volume
  kubectl patch pv "$RELEASED" --type merge --patch '{"spec":{"claimRef":{"uid":null}}}' >/dev/null
  namespaced delete "pvc/$VOLUME-$POD" "pod/$POD" --ignore-not-found --wait=false >/dev/null
  await_condition "the claim $VOLUME-$POD is not deleted" is_claim_settled 180
  create_claim
  await_condition "the claim $VOLUME-$POD gets no volume" has_claim 120
  [ "$(print_bound_volume)" = "$RELEASED" ] ||
    fail "The new claim has got another volume. Give $RELEASED the size and the modes of the claim template, and run this command again."
  say "The claim $VOLUME-$POD has $RELEASED again."
  start_pod
}

# The claim records the old pod, so that a second run leaves the new one alone.
replace_pod() {
  read_pod
  record=$(namespaced get pvc "$VOLUME-$POD" --output 'jsonpath={.metadata.annotations.quorate-restart}')
  if [ "${record% *}" != "$JOB.$ATTEMPT" ] || [ "${record#* }" = "$POD_UID" ]; then
    namespaced annotate pvc "$VOLUME-$POD" --overwrite "quorate-restart=$JOB.$ATTEMPT $POD_UID" >/dev/null
    delete_pod
  fi
}

send_snapshot() {
  has_claim || start_pod
  enter_volume
  namespaced exec --stdin "$PLACE" --container "$CONTAINER" -- sh -c 'umask 077; cat >"$0.part"' "$MOUNT/.quorate-$JOB.snap"
  in_pod "$PLACE" accept_snapshot
}

discard_snapshot() {
  has_claim || return 0
  enter_volume
  in_pod "$PLACE" remove_snapshot
}
