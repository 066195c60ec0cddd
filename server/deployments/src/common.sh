# shellcheck shell=sh
# What all scripts share. `script.rs` describes how a script is made of these files.

# The connection may be gone, and the work must go on.
say() {
  printf '%s\n' "$*" 2>/dev/null || true
}

fail() {
  say "Error: $*" >&2
  exit 1
}

# Takes two times in UTC, or two IDs of plans, which begin with their time.
is_later() {
  [ "$(printf '%s\n' "$1" "$2" | LC_ALL=C sort | tail -n 1)" != "$2" ]
}

is_this_machine() {
  case $(uname -n) in "$MACHINE" | "$HOST" | "${HOST%%.*}") return ;; esac
  for address in $(getent ahosts "$HOST" | cut -d' ' -f1); do
    case " $(hostname -I) 127.0.0.1 ::1 " in *" $address "*) return ;; esac
  done
  return 1
}

require_tools() {
  for tool; do
    command -v "$tool" >/dev/null || fail "Install $tool on this machine first."
  done
}

# Another user's link could lead root to any file.
require_no_links() {
  part=$1
  while [ "$part" != / ] && [ "$part" != . ]; do
    [ ! -L "$part" ] || [ "$(stat -c %u "$part")" = 0 ] ||
      fail "$part is a link that does not belong to root. Check its target, and run: sudo chown -h root $part"
    part=$(dirname "$part")
  done
}

nearest_directory() {
  if [ -d "$1" ]; then echo "$1"; else nearest_directory "$(dirname "$1")"; fi
}

# Takes a directory, and kilobytes.
require_space() {
  free=$(df -Pk "$(nearest_directory "$1")" | awk 'NR == 2 { print $4 }')
  [ "$free" -ge "$2" ] ||
    fail "$1 has $((free / 1024)) MB free, and needs $(($2 / 1024 + 1)) MB. Free some space first."
}

as_owner() {
  if [ "$(id -u)" = "$OWNER" ]; then
    "$@" 9>&-
  else
    groups=$(id -G "$OWNER" 2>/dev/null | tr ' ' ,)
    (cd / && HOME=/ setpriv --reuid "$OWNER" --regid "$GROUP" --groups "${groups:-$GROUP}" "$@" 9>&-)
  fi
}

take_lock() {
  exec 9<"$1"
  flock -n 9 || { say "Waiting for another task on this machine." && flock 9; }
}

lock_host() {
  RECORDS=/var/lib/quorate-tasks
  mkdir -p "$RECORDS"
  take_lock "$RECORDS"
  echo "$(date -u +%FT%TZ) ${SUDO_USER:-root} $JOB $TASK" >>"$RECORDS/log"
}

can_connect() {
  { nc -z -w 5 "$1" "$2" || timeout 5 bash -c ": </dev/tcp/$1/$2"; } 2>/dev/null
}

# A member opens its Raft port a moment after its start.
require_raft_port() {
  can_connect "$RAFT_HOST" "$RAFT_PORT" || { sleep 5 && can_connect "$RAFT_HOST" "$RAFT_PORT"; } ||
    fail "Nothing listens at the Raft address $RAFT_ADDRESS. If the member has moved, cancel the plan, and recover with its new address (--with)."
}

check_raft_port() {
  ! can_connect "$API_HOST" "$API_PORT" || require_raft_port
}

# The output goes through a file, because a package manager must not fail with the connection.
# Another command makes all records of the job outdated: a restart that came before it has not applied it.
run_command_once() {
  digest=$(printf %s "$COMMAND" | sha256sum)
  if [ "$(cat "$RECORDS/$JOB.done" 2>/dev/null)" = "$digest" ]; then
    say "The command has run already."
    return
  fi
  rm -f "$RECORDS/$JOB".*
  status=0
  (umask 022 && trap - HUP PIPE && exec setsid -w sh -c "$COMMAND") >"$RECORDS/output" 2>&1 9>&- || status=$?
  [ "$status" != 0 ] || { sync -f / && echo "$digest" >"$RECORDS/$JOB.done"; }
  [ ! -d /run/systemd/system ] || systemctl daemon-reload
  cat "$RECORDS/output" || true
  [ "$status" = 0 ] || fail "The command has failed with exit code $status."
}

reboot_once() {
  if [ "$(cat /proc/sys/kernel/random/boot_id)" != "$BOOT_ID" ]; then
    say "This machine has rebooted already."
  elif [ "$(systemctl is-system-running 2>/dev/null)" != stopping ]; then
    reboot
  fi
}
