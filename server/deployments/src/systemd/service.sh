# shellcheck shell=sh disable=SC2034
# A member that is a systemd service. `custom/service.sh` has the same entry points.
# The other files use its variables.

unit_property() {
  systemctl show --value -p "$1" "$UNIT"
}

check_service() {
  is_this_machine || fail "This script is for $HOST, and this machine is $(uname -n)."
  require_tools systemctl flock
  [ "$(unit_property LoadState)" != masked ] || fail "$UNIT is masked. Run: sudo systemctl unmask $UNIT"
  PROGRAM=$(unit_property ExecStart | tr ' =' '\n' | grep -m1 -E "(^|/)$PROGRAM_NAME\$") ||
    fail "No service $UNIT runs $PROGRAM_NAME here. Install it, or set unit under [clusters.hosts]."
  require_tools "$PROGRAM"
  user=$(unit_property User)
  group=$(unit_property Group)
  OWNER=$(id -u "${user:-root}")
  GROUP=${group:-$(id -g "$OWNER")}
  KEEP_OFF=/etc/systemd/system/$UNIT.d/quorate-keep-off.conf
}

check_directory() {
  open=$(find "/proc/$(unit_property MainPID)/fd" -lname "*/$DATABASE" -printf '%l' -quit 2>/dev/null) || true
  [ -z "$open" ] || [ "$open" = "$(realpath -m "$DATA_DIR/$DATABASE")" ] ||
    fail "$UNIT uses $open, which is not in $DATA_DIR. $REMEDY"
}

check_can_start() {
  [ "$(unit_property UnitFileState)" != static ] ||
    fail "$UNIT cannot start at boot. Add WantedBy=multi-user.target to its section [Install]."
}

lock_member() {
  lock_host
}

# Takes a file, and its lines.
write_drop_in() {
  file=$1
  shift
  (umask 022 && mkdir -p "${file%/*}" && printf '%s\n' "$@" >>"$file")
  systemctl daemon-reload
}

# Masking fails for a unit in /etc, and another unit or a package can start a disabled one.
keep_member_off() {
  [ -s "$KEEP_OFF" ] || write_drop_in "$KEEP_OFF" \
    "# Quorate keeps this member off. A plan that starts it removes this file." "[Unit]" "AssertPathExists=!$KEEP_OFF"
  systemctl -q disable "$UNIT" 2>/dev/null
  sync -f "$KEEP_OFF"
  # etcd can hang on its connection to a dead peer, and systemd would wait for 90 s. Raft survives a crash.
  if ! timeout 20 systemctl stop "$UNIT"; then
    say "$UNIT has not stopped within 20 s. Killing it."
    systemctl kill --signal=KILL "$UNIT" || true
    systemctl stop "$UNIT"
  fi
  [ "$(unit_property MainPID)" = 0 ] || fail_with_log "$UNIT does not stop."
}

report_kept_off() {
  say "$UNIT is stopped, and $KEEP_OFF keeps it off. Tell your configuration management not to start it."
}

fail_with_log() {
  [ "$SHOWS_LOG" = false ] || journalctl -q --no-pager -n 20 -u "$UNIT" >&2 || true
  fail "$1"
}

# Takes the invocation that must have ended. etcd is "activating" until it has a quorum, so a process that
# lasts is all that can be awaited.
keeps_running() {
  for _ in $(seq 1200); do
    # In this order, because the service may go on between them.
    pending=$(unit_property Job)
    invocation=$(unit_property InvocationID)
    process=$(unit_property MainPID)
    # A failed read is empty, and proves nothing.
    if [ "${process:-0}" != 0 ] && [ "${invocation:-$1}" != "$1" ]; then
      sleep 3
      [ "$(unit_property MainPID)" = "$process" ]
      return
    fi
    [ -n "$pending" ] || return 1
    sleep 0.5
  done
  return 1
}

start_member() {
  rm -f "$KEEP_OFF"
  systemctl -q enable "$UNIT" 2>/dev/null || fail "Cannot enable $UNIT. For the cause, run: sudo systemctl enable $UNIT"
  sync -f /etc/systemd/system
  # A new etcd exits if the member that it asks does not know it yet.
  for _ in 1 2; do
    systemctl reset-failed "$UNIT" 2>/dev/null || true
    systemctl start --no-block "$UNIT"
    ! keeps_running none || { say "$UNIT runs, and starts at boot." && return; }
  done
  fail_with_log "$UNIT does not start."
}

check_restart() {
  [ ! -e "$KEEP_OFF" ] || fail "A plan keeps $UNIT off, with $KEEP_OFF. Finish or undo that plan, or replace the member."
}

restart_member() {
  record=$RECORDS/$JOB.$UNIT.$ATTEMPT
  [ -s "$record" ] || unit_property InvocationID >"$record"
  [ "$(unit_property NeedDaemonReload)" = no ] || systemctl daemon-reload
  systemctl reset-failed "$UNIT" 2>/dev/null || true
  if [ "$(unit_property InvocationID)" = "$(cat "$record")" ]; then verb=restart; else verb=start; fi
  systemctl "$verb" --no-block "$UNIT"
  keeps_running "$(cat "$record")" || fail_with_log "$UNIT does not start."
  say "$UNIT has restarted."
}

environment_files() {
  unit_property EnvironmentFiles | sed 's/ (ignore_errors=.*//' | while read -r file; do
    [ ! -f "$file" ] || echo "$file"
  done
}

# Later lines win.
unit_settings() {
  unit_property Environment
  environment_files | while read -r file; do grep -v '^[[:space:]]*[#;]' "$file" || true; done
  unit_property ExecStart
}
