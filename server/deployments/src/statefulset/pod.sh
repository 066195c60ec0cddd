# shellcheck shell=sh disable=SC2034
# The part of a task that runs in a pod, as the member's user. The image may have only BusyBox. These functions
# replace those of the same name in the other files.

as_owner() {
  "$@" 9>&-
}

# The certificate need not have the loopback address, which cannot lead to another pod.
select_node() {
  command -v "$PROGRAM" >/dev/null || fail "This pod has no program $PROGRAM. Check [clusters.hosts]."
  export "${PREFIX}_ADDR=$OWN_ADDRESS" "${PREFIX}_SKIP_VERIFY=true"
}

find_data() {
  DATA_DIR=${DATA_DIR:-$MOUNT}
  JOB_DIR=$DATA_DIR/.quorate/$JOB
  SNAPSHOT=$MOUNT/.quorate-$JOB.snap
  LOG_DIR=
}

api_responds() {
  status_has initialized
}

print_own_id() {
  env | sed -n "s/^${PREFIX}_RAFT_NODE_ID=//p" | grep . || cat "$DATA_DIR/node-id" 2>/dev/null || true
}

# A sealed node hides the cluster's ID. A cluster from a snapshot of another one has that ID, but other members.
# A rebuild changes both, so each task leaves a record.
print_identity() {
  status=$("$PROGRAM" status -format=json || true)
  own=$(print_own_id)
  [ -n "$status" ] || return 0
  if grep -qsxF "$CLUSTER_ID $MEMBER_IDS" "$DATA_DIR/.quorate/cluster"; then
    echo same
  elif ! echo "$status" | grep -q '"initialized": true'; then
    echo unknown
  elif [ -n "$MEMBER_IDS" ]; then
    case " $MEMBER_IDS " in *" $own "*) echo same ;; *) echo other ;; esac
  elif [ -z "$CLUSTER_ID" ]; then
    echo unknown
  else
    case $status in *"\"$CLUSTER_ID\""*) echo same ;; *'"cluster_id"'*) echo other ;; *) echo unknown ;; esac
  fi
}

print_last_index() {
  "$PROGRAM" status -format=json | sed -n 's/.*"raft_committed_index": *\([0-9]*\).*/\1/p'
}

check_data() {
  [ -w "$DATA_DIR" ] || fail "The member cannot write to $DATA_DIR. $REMEDY"
  for entry in "$DATA_DIR"/*/"$DATABASE"; do
    [ -f "$DATA_DIR/$DATABASE" ] || [ ! -f "$entry" ] || fail "The member's data is not in $DATA_DIR. $REMEDY"
  done
  require_latest_job
}

# A node also creates its files when it starts on an empty volume. The grep of BusyBox reads only text reliably.
has_keyring() {
  LC_ALL=C tr -cs 'a-z/' '\n' <"$DATA_DIR/$DATABASE" 2>/dev/null | grep -qF core/keyring
}

require_unused_volume() {
  ! has_keyring || fail "The present volume has a member's data. Nothing was changed."
  for entry in "$DATA_DIR"/.quorate/*/former/*; do
    [ ! -e "$entry" ] || fail "The present volume keeps former data in ${entry%/*}. Nothing was changed."
  done
}

check_survivor() {
  require_data
  has_keyring || fail "This volume has never had the cluster's data. Recover from another source."
  own=$(print_own_id)
  [ -z "$MEMBER_IDS" ] || [ "${own:-$MEMBER_ID}" = "$MEMBER_ID" ] || fail "This volume has the data of another member, $own."
  has_stage saved || require_space "$DATA_DIR" "$(du -sck "$DATA_DIR/raft" "$DATA_DIR/$DATABASE" | tail -n 1 | cut -f1)"
}

begin_job() {
  mkdir -p "$DATA_DIR/.quorate"
  ! command -v flock >/dev/null || take_lock "$DATA_DIR/.quorate"
  echo "$JOB" | write_as_owner "$DATA_DIR/.quorate/latest"
  echo "$CLUSTER_ID $MEMBER_IDS" | write_as_owner "$DATA_DIR/.quorate/cluster"
  mkdir -p "$JOB_DIR"
}

has_begun_job() {
  [ -d "$JOB_DIR" ]
}

write_as_owner() {
  cat >"$1.new"
  mv -f "$1.new" "$1"
}

# A process keeps its open files when they move. The client restarts this container afterwards.
stop_member() {
  echo "$CONTAINER_ID" >"$JOB_DIR/outdated"
}

print_outdated_container() {
  [ ! -e "$JOB_DIR/outdated" ] || cat "$JOB_DIR/outdated"
}

signal_server() {
  for process in /proc/[0-9]*; do
    if tr '\0' ' ' <"$process/cmdline" | grep -qE "^([^ ]*/)?$PROGRAM server "; then kill -s "$1" "${process#/proc/}"; fi
  done 2>/dev/null
}

end_process() {
  signal_server TERM
  sleep 20
  signal_server KILL
}

print_write_times() {
  stat -c %Y "$DATA_DIR/$DATABASE" "$DATA_DIR/raft/raft.db"
}

# A copy counts only if the member has written nothing meanwhile; the times have whole seconds. To pause the member is
# the last resort, because a liveness probe may then end the container.
copy_aside() {
  trap 'signal_server CONT' EXIT
  stop_member
  for signal in CONT CONT CONT STOP STOP; do
    ! has_stage saved || break
    end_stage copying
    signal_server "$signal"
    written=$(print_write_times)
    sleep 2
    transfer_data "$DATA_DIR" "$JOB_DIR/former" cp -af
    since=$(print_write_times)
    signal_server CONT
    [ "$since" != "$written" ] || end_stage saved
  done
  has_stage saved || fail "The data changes during each copy. Check whether the cluster has a leader again. This member is unchanged."
  say "A copy of the former data is in $JOB_DIR/former."
}

# After half a move, the member may have started and created new files.
clear_interrupted_move() {
  ! has_stage saved || return 0
  for entry in "$JOB_DIR"/former/*; do
    [ ! -e "$DATA_DIR/${entry##*/}" ] || mv "$DATA_DIR/${entry##*/}" "$(mktemp -d "$JOB_DIR/interrupted.XXXXXX")"
  done
}

accept_snapshot() {
  trap 'rm -f "$SNAPSHOT.part"' EXIT
  sha256sum <"$SNAPSHOT.part" | grep -q "^$SNAPSHOT_SHA256 " || fail "The snapshot is incomplete, or is another one than the plan names."
  mv -f "$SNAPSHOT.part" "$SNAPSHOT"
}

check_snapshot_space() {
  has_stage restored || [ -e "$SNAPSHOT" ] || require_space "$DATA_DIR" $((3 * SNAPSHOT_KB))
}

hand_over_snapshot() {
  has_stage restored || [ -e "$SNAPSHOT" ] || fail "The snapshot of this plan is not in $SNAPSHOT. Run the step that fetches it again."
  trap 'rm -f "$JOB_DIR/snapshot"; ! has_stage restored || remove_snapshot' EXIT
  ln -sf "$SNAPSHOT" "$JOB_DIR/snapshot"
}

remove_snapshot() {
  rm -f "$SNAPSHOT" "$SNAPSHOT.part"
}

# The client does that.
start_member() {
  :
}

# The node itself verifies the leader, with the authority that the pod's command line trusts.
check_leader() {
  LEADER_CA=${LEADER_CA:-$(env | sed -n "s/^${PREFIX}_CACERT=//p")}
}

# The image may have no program that connects.
require_raft_listener() {
  cat /proc/net/tcp /proc/net/tcp6 2>/dev/null | grep -q ":$(printf %04X "$RAFT_PORT") [0:]* 0A " ||
    fail "Nothing listens at the Raft address $RAFT_ADDRESS."
}
