# shellcheck shell=sh
# Builds an etcd member from a snapshot or from its own database. `--force-new-cluster` would keep the IDs, so
# that former members are not kept out, and it fails on a learner.

is_member_data() {
  [ "$1" = member ]
}

# etcd allocates two log files of 64 MB.
check_log_space() {
  has_stage saved || require_space "${LOG_DIR:-$DATA_DIR}" 131072
}

list_restore_tools() {
  echo "${PROGRAM}utl" "${PROGRAM}ctl" etcdutl etcdctl
}

# The tool was etcdctl until 3.5, and writes the format of its own version.
find_restore_tool() {
  for RESTORE_TOOL in $(list_restore_tools); do
    if as_owner "$RESTORE_TOOL" version 2>/dev/null | grep -qF "tl version: $SERIES" &&
      as_owner "$RESTORE_TOOL" snapshot restore --help 2>&1 | grep -q -e "$RESTORE_OPTION"; then
      return
    fi
  done
  fail "Install $WANTED_TOOL on this machine first."
}

# Takes the database, and more options. The token determines the new IDs.
build_member() {
  if ! has_stage restored; then
    stop_member
    as_owner rm -rf "$JOB_DIR/new" ${LOG_DIR:+"$LOG_DIR.new-$JOB"}
    output=$(as_owner "$RESTORE_TOOL" snapshot restore "$@" --data-dir "$JOB_DIR/new" \
      --name "$MEMBER_NAME" --initial-cluster "$PEERS" --initial-advertise-peer-urls "$RAFT_ADDRESS" \
      --initial-cluster-token "$JOB" ${LOG_DIR:+--wal-dir "$LOG_DIR.new-$JOB"} \
      ${REVISION_BUMP:+--bump-revision "$REVISION_BUMP" --mark-compacted} 2>&1) ||
      fail "The restore has failed, and the member's data is unchanged. $output"
    end_stage restored
  fi
  move_aside
  transfer_data "$JOB_DIR/new" "$DATA_DIR" mv
  rename_log ".new-$JOB" ""
  end_stage installed
  has_data_in "$DATA_DIR" || fail "The rebuilt data is gone. Cancel the plan, and recover again."
}

build_from_snapshot() {
  build_member "$JOB_DIR/snapshot"
}

# A database that is no snapshot has no checksum at its end.
build_from_own_data() {
  build_member "$DATA_DIR/$DATABASE" --skip-hash-check
}
