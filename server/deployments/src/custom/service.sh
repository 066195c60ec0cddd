# shellcheck shell=sh disable=SC2034
# A member that the commands of `[clusters.hosts]` stop and start.
# The other files use its variables.

check_service() {
  require_tools flock
  PROGRAM=$PROGRAM_NAME
  OWNER=$(stat -L -c %u "$(nearest_directory "$DATA_DIR")")
  GROUP=$(stat -L -c %g "$(nearest_directory "$DATA_DIR")")
}

check_directory() {
  [ -d "$(dirname "$DATA_DIR")" ] || fail "The member's data is not in $DATA_DIR. $REMEDY"
  if [ -n "$DATABASE" ] && [ ! -f "$DATA_DIR/$DATABASE" ] && ls "$DATA_DIR"/*/"$DATABASE" 2>/dev/null; then
    fail "The member's data is not in $DATA_DIR. $REMEDY"
  fi
}

# An earlier attempt may have left a database in a wrong directory.
check_running_member() {
  can_connect "$API_HOST" "$API_PORT" || return 0
  if [ -n "$DATABASE" ]; then is_database_locked; else has_data_in "$DATA_DIR"; fi ||
    fail "The member's data is not in $DATA_DIR. $REMEDY"
}

lock_member() {
  take_lock "$DATA_DIR/.quorate"
}

run_template() {
  (umask 022 && trap - HUP PIPE && sh -c "$1") 9>&-
}

# It is often stopped already, and some commands fail then. Only a locked database shows the difference.
keep_member_off() {
  run_template "$STOP_COMMAND" || [ -n "$DATABASE" ] || ! can_connect "$API_HOST" "$API_PORT" ||
    fail "The stop command has failed, and the member still runs."
}

# In a wrong directory there is nothing to move, and the member would later start with its data.
require_data_to_retire() {
  has_data_in "$DATA_DIR" || has_any_former_data ||
    fail "The member's data is not in $DATA_DIR. $REMEDY Go on only if its data is lost."
}

start_member() {
  is_database_locked || run_template "$START_COMMAND"
}
