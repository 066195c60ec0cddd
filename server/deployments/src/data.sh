# shellcheck shell=sh
# Moves a member's data aside and back, as its owner. All stays inside the data directory, which may be a
# mount point. Each job has a folder there, with the former data and a file for each completed stage.

has_stage() {
  [ -e "$JOB_DIR/$1" ]
}

end_stage() {
  sync -f "$DATA_DIR" ${LOG_DIR:+"$(dirname "$LOG_DIR")"}
  as_owner touch "$JOB_DIR/$1"
  sync -f "$DATA_DIR"
}

has_data_in() {
  for entry in "$1"/*; do
    if [ -e "$entry" ] && is_member_data "${entry##*/}"; then return; fi
  done
  return 1
}

require_data() {
  has_data_in "$DATA_DIR" || has_data_in "$JOB_DIR/former" ||
    fail "The member's data is not in $DATA_DIR. $REMEDY"
}

check_data() {
  JOB_DIR=$DATA_DIR/.quorate/$JOB
  check_directory
  [ "$(id -u)" = "$OWNER" ] || require_tools setpriv
  [ "$OWNER" != 0 ] || require_no_links "$JOB_DIR"
  if [ -L "$DATA_DIR/.quorate" ] || [ -L "$JOB_DIR" ]; then fail "$JOB_DIR leads through a link. Remove it."; fi
  if findmnt --fstab "$DATA_DIR" >/dev/null 2>&1 && ! mountpoint -q "$DATA_DIR"; then
    fail "$DATA_DIR is not mounted. Run: sudo mount $DATA_DIR"
  fi
  for entry in "$DATA_DIR" "$DATA_DIR"/*; do
    [ "$entry" = "$DATA_DIR" ] || is_member_data "${entry##*/}" || continue
    [ ! -e "$entry" ] || as_owner test -w "$entry" ||
      fail "The service's user cannot write to $entry. Run: sudo chown -R $OWNER:$GROUP $entry"
  done
  if [ -n "$LOG_DIR" ]; then
    if [ -L "$LOG_DIR" ] || mountpoint -q "$LOG_DIR" || ! as_owner test -w "$(nearest_directory "${LOG_DIR%/*}/")"; then
      fail "etcd creates its log by renaming a directory to $LOG_DIR, and cannot. Put wal-dir inside a directory of the service's user."
    fi
  fi
  require_latest_job
}

require_latest_job() {
  [ ! -d "$JOB_DIR" ] || [ "$(as_owner cat "$DATA_DIR/.quorate/latest")" = "$JOB" ] ||
    fail "A later plan has changed this member. Use the scripts of that plan."
  require_no_later_plan
}

# The script of a cancelled plan may never have run, and the member may be a voter again. Only jobs that are named
# after their plan have an order.
require_no_later_plan() {
  case $JOB in ????????-????-7???-????-????????????) ;; *) return 0 ;; esac
  for other in "$DATA_DIR"/.quorate/????????-????-7???-????-????????????; do
    [ ! -d "$other" ] || ! is_later "${other##*/}" "$JOB" ||
      fail "A later plan has changed this member, and has left $other. Use the scripts of that plan."
  done
}

begin_job() {
  if ! as_owner mkdir -p "$DATA_DIR" 2>/dev/null; then
    require_no_links "$DATA_DIR"
    install -d -m 700 -o "$OWNER" -g "$GROUP" "$DATA_DIR"
  fi
  as_owner mkdir -p "$DATA_DIR/.quorate" ${LOG_DIR:+"${LOG_DIR%/*}/"}
  lock_member
  require_latest_job
  echo "$JOB" | write_as_owner "$DATA_DIR/.quorate/latest"
  as_owner mkdir -p "$JOB_DIR"
}

# Replaces a link instead of following it.
write_as_owner() {
  file=$(as_owner mktemp "$1.XXXXXX")
  as_owner dd of="$file" oflag=nofollow conv=fsync bs=1M status=none
  as_owner mv -fT "$file" "$1"
}

# Takes two directories, and the command that moves or copies.
transfer_data() {
  from=$1 to=$2
  shift 2
  as_owner mkdir -p "$to"
  for entry in "$from"/*; do
    if [ -e "$entry" ] && is_member_data "${entry##*/}"; then as_owner "$@" -T "$entry" "$to/${entry##*/}"; fi
  done
}

# Takes two suffixes. Nothing can stay inside this directory, because etcd deletes it for a new log.
rename_log() {
  [ -z "$LOG_DIR" ] || [ ! -e "$LOG_DIR$1" ] || as_owner mv -T "$LOG_DIR$1" "$LOG_DIR$2"
}

# To Quorate, a member behind a broken network also seems stopped.
stop_member() {
  keep_member_off
  ! is_database_locked || fail "The member still uses $DATA_DIR. Stop it, and run this again."
}

is_database_locked() {
  [ -f "$DATA_DIR/$DATABASE" ] && ! as_owner flock -n "$DATA_DIR/$DATABASE" true
}

# Only once: what is there later is the new data.
move_aside() {
  if ! has_stage saved; then
    stop_member
    transfer_data "$DATA_DIR" "$JOB_DIR/former" mv
    rename_log "" ".before-$JOB"
    has_data_in "$JOB_DIR/former" || end_stage was_empty
    end_stage saved
  fi
  ! has_data_in "$JOB_DIR/former" || say "The former data is in $JOB_DIR/former${LOG_DIR:+ and $LOG_DIR.before-$JOB}."
}

check_copy() {
  has_stage saved || [ ! -d "$DATA_DIR" ] ||
    require_space "$DATA_DIR" "$(du -sk --exclude=.quorate "$DATA_DIR/" 2>/dev/null | cut -f1)"
}

copy_aside() {
  stop_member
  if ! has_stage saved; then
    end_stage copying
    transfer_data "$DATA_DIR" "$JOB_DIR/former" cp -af
    end_stage saved
  fi
  say "A copy of the former data is in $JOB_DIR/former."
}

has_any_former_data() {
  for folder in "$DATA_DIR"/.quorate/*/former; do
    ! has_data_in "$folder" || return 0
  done
  return 1
}

# After several attempts, the first one has the data.
check_way_back() {
  EARLIER_DIR=$DATA_DIR/.quorate/$EARLIER_JOB
  if [ ! -e "$EARLIER_DIR/saved" ] || [ -e "$EARLIER_DIR/returning" ]; then
    has_data_in "$DATA_DIR" || has_any_former_data
  elif [ -e "$EARLIER_DIR/was_empty" ]; then
    has_any_former_data
  else
    has_data_in "$EARLIER_DIR/former" && { [ -z "$LOG_DIR" ] || [ -d "$LOG_DIR.before-$EARLIER_JOB" ]; }
  fi || fail "The former data is not in $EARLIER_DIR/former. Restore a snapshot instead."
}

# The earlier job may have moved all of the data, a part, or nothing.
return_to_former_data() {
  ! has_stage "../$EARLIER_JOB/returned" || { say "The former data is back already." && return; }
  stop_member
  if [ -e "$EARLIER_DIR/saved" ] && [ ! -e "$EARLIER_DIR/returning" ]; then
    transfer_data "$DATA_DIR" "$EARLIER_DIR/undone" mv
    rename_log "" ".undone-$EARLIER_JOB"
    end_stage "../$EARLIER_JOB/returning"
    say "The data of the recovery is in $EARLIER_DIR/undone."
  fi
  if [ -e "$EARLIER_DIR/saved" ] || [ ! -e "$EARLIER_DIR/copying" ]; then
    transfer_data "$EARLIER_DIR/former" "$DATA_DIR" mv
    rename_log ".before-$EARLIER_JOB" ""
  fi
  # With its folder, the scripts of the earlier job refuse to run.
  as_owner mkdir -p "$EARLIER_DIR"
  as_owner rm -f "$EARLIER_DIR/snapshot"
  remove_snapshot
  end_stage "../$EARLIER_JOB/returned"
  say "The former data is back. The member stays off until the plan starts it."
}
