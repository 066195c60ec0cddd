# shellcheck shell=sh
# A program with an agent. Only the program knows its files.

is_member_data() {
  [ "$1" != lost+found ]
}

run_own_recovery() {
  if has_stage restored; then
    stop_member
  else
    copy_aside
    as_owner sh -c "$RECOVER_COMMAND" sh "$JOB_DIR/snapshot"
    end_stage restored
  fi
}
