# shellcheck shell=sh
# Reads and writes single settings of an etcd service where they are. With a configuration file, etcd ignores
# flags and variables. Otherwise a flag that repeats a variable is fatal.

# Sets the patterns for what precedes the value of a setting, and for that value.
select_setting() {
  variable=ETCD_$(echo "$1" | tr a-z- A-Z_)
  as_flag="(^|[[:space:]\"'=])--?$1(=|[[:space:]]+)[\"']?"
  as_variable="(^|[[:space:]\"'=])$variable=[\"']?"
  as_key="^[\"']?$1[\"']? *:"
  word="[^[:space:]\"'\\]*"
}

read_setting() {
  select_setting "$1"
  if [ -n "$CONFIG_FILES" ] && [ "$1" != config-file ]; then
    as_owner sed -En "s/ #.*//; s/$as_key *[\"']?($word).*/\\1/p" "$CONFIG_FILES"
  else
    unit_settings | grep -oE "($as_flag|$as_variable)$word" | sed -E "s/$as_flag|$as_variable//"
  fi | tail -n 1
}

require_setting() {
  found=$(read_setting "$1")
  [ "${found%/}" = "$2" ] || fail "$UNIT has $1 \"$found\", and this script expects \"$2\". $3"
}

# Without a fresh inspection, the values at the top are assumptions.
check_settings() {
  require_path config-file "$CONFIG_FILES"
  require_path data-dir "$DATA_DIR"
  [ "$(read_setting wal-dir)" = "$DATA_DIR/member/wal" ] || require_path wal-dir "$LOG_DIR"
}

# Only an inspection of this machine can resolve a variable, a relative path or a default.
require_path() {
  found=$(read_setting "$1")
  case $found in
  *\$* | [!/]* | "") [ -n "$MACHINE" ] && [ -n "$2" ] ;;
  *) [ "$(realpath -m "$found")" = "$2" ] ;;
  esac || require_setting "$1" "$2" "$REMEDY"
}

check_peer_address() {
  require_setting initial-advertise-peer-urls "$RAFT_ADDRESS" "Correct the setting, or the address in the plan."
}

settings_files() {
  if [ -n "$CONFIG_FILES" ]; then
    echo "$CONFIG_FILES"
  else
    unit_property FragmentPath
    unit_property DropInPaths | tr ' ' '\n' | grep . || true
    environment_files
  fi
}

check_can_edit() {
  [ -z "$(read_setting discovery)$(read_setting discovery-srv)$(read_setting discovery-endpoints)" ] ||
    fail "$UNIT uses discovery, which is only for a new cluster. Remove that setting."
  [ -z "$CONFIG_FILES" ] || as_owner grep -qE "^[\"']?[a-z-]+[\"']? *:" "$CONFIG_FILES" ||
    fail "Cannot edit $CONFIG_FILES. Write it as YAML with one setting on each line, without indentation."
  settings_files | while read -r file; do
    require_no_links "$file"
    for setting in name initial-cluster initial-cluster-state; do
      select_setting "$setting"
      if grep -v '^[[:space:]]*[#;]' "$file" | grep -qE "($as_flag|$as_variable)${word}[\\,]\$"; then
        fail "Cannot edit $setting in $file. Put it on one line with its value."
      elif [ "$file" != "${file#*@.service}" ] && grep -qE "$as_flag" "$file"; then
        fail "$file has $setting for several services. Use $variable in a file of this one."
      fi
    done
  done
}

# Takes a file, and a filter. The service's user may own the directory, so root only renames there.
edit_file() (
  require_no_links "$1"
  path=$(realpath "$1")
  file=./${path##*/}
  shift
  cd -P "${path%/*}/" || exit
  work=$(mktemp -d "$RECORDS/edit.XXXXXX")
  trap 'rm -r "$work"' EXIT
  cp -a "$file" "$work/old"
  if [ "$PWD" != "${path%/*}" ] || [ -L "$work/old" ] || [ ! -f "$work/old" ]; then fail "$path is not a plain file."; fi
  cp -a "$work/old" "$work/new"
  "$@" <"$work/old" >"$work/new"
  [ "$(cat "$work/old")" != "$(cat "$work/new")" ] || exit 0
  [ -e "$file.before-$JOB" ] || mv -T "$work/old" "$file.before-$JOB"
  mv -fT "$work/new" "$file.new-$JOB"
  sync -f .
  mv -fT "$file.new-$JOB" "$file"
  say "Changed $key in $path. The backup is $path.before-$JOB."
)

# A value may continue on indented lines.
with_yaml_key() {
  awk -v pattern="$as_key" -v line="$key: '$value'" '
    $0 ~ pattern { print line (match($0, / +#/) ? substr($0, RSTART) : ""); found = inside = 1; next }
    inside && /^ +[^ #]/ { next }
    /^[^ #]/ { inside = 0 }
    /^\.\.\./ && !found { print line; found = 1 }
    { print }
    END { if (!found) print line }'
}

with_value() {
  sed -E "/^[[:space:]]*([#;]|Exec(StartP|Stop|Reload|Condition))/! s#($1)$word#\\1$value#g"
}

write_setting() {
  key=$1 value=$2
  [ "$(read_setting "$key")" != "$value" ] || return 0
  select_setting "$key"
  if [ -n "$CONFIG_FILES" ]; then
    edit_file "$CONFIG_FILES" with_yaml_key
  else
    settings_files | while read -r file; do
      case $file in
      /lib/* | /usr/lib/* | *@.service*) edit_file "$file" with_value "$as_flag" ;;
      *) edit_file "$file" with_value "$as_flag|$as_variable" ;;
      esac
    done
    systemctl daemon-reload
    [ "$(read_setting "$key")" = "$value" ] || add_variable
  fi
  require_setting "$key" "$value" "Set it manually, and run this again."
}

add_variable() {
  file=$(environment_files | tail -n 1)
  if [ -n "$file" ]; then
    edit_file "$file" awk -v line="$variable=$value" '{ print } END { print line }'
  else
    write_drop_in "/etc/systemd/system/$UNIT.d/quorate.conf" "[Service]" "Environment=$variable=$value"
    say "Added $variable to /etc/systemd/system/$UNIT.d/quorate.conf."
  fi
}

write_join_settings() {
  systemctl daemon-reload
  name=$(read_setting name)
  case $name in "" | default | *[!A-Za-z0-9._-]*) name=$MEMBER_NAME ;; esac
  case ,$PEERS in *",$name="*) name=$MEMBER_NAME ;; esac
  [ "$IS_NAME_CHOSEN" = false ] || name=$MEMBER_NAME
  cluster=$PEERS$(echo ",$RAFT_ADDRESS" | sed "s/,/,$name=/g")
  # The default depends on the name.
  [ -n "$(read_setting data-dir)" ] || write_setting data-dir "$DATA_DIR"
  write_setting name "$name"
  write_setting initial-cluster "$cluster"
  write_setting initial-cluster-state existing
  say "Carry this into your configuration management: name=$name initial-cluster-state=existing initial-cluster=$cluster"
}
