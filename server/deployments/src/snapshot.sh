# shellcheck shell=sh
# The decrypted snapshot on a member's machine. It is in a private folder, and only until a task has used it.

# Anybody can create this name first.
has_private_folder() {
  case $(LC_ALL=C stat -c '%F %a %u' "${SNAPSHOT%/*}" 2>/dev/null) in
  "directory 700 $(id -u)" | "directory 700 ${SUDO_UID:-}") ;;
  *) return 1 ;;
  esac
}

has_snapshot() {
  has_private_folder && echo "$SNAPSHOT_SHA256  $SNAPSHOT" | sha256sum -c --status 2>/dev/null
}

write_snapshot() {
  mkdir -m 700 "${SNAPSHOT%/*}" 2>/dev/null || has_private_folder ||
    fail "${SNAPSHOT%/*} exists, and is not your private folder. Find out who has created it, and remove it."
  # A task whose connection was cut may be reading it.
  if has_snapshot; then
    cat >/dev/null
    return
  fi
  trap remove_snapshot EXIT
  cat >"$SNAPSHOT"
  has_snapshot || fail "The snapshot is incomplete, or is another one than the plan names."
  sync "$SNAPSHOT"
  trap - EXIT
}

remove_snapshot() {
  if has_private_folder; then
    rm -f "$SNAPSHOT"
    rmdir --ignore-fail-on-non-empty "${SNAPSHOT%/*}"
  fi
}

require_snapshot() {
  has_stage restored || has_snapshot ||
    fail "The snapshot of this plan is not in $SNAPSHOT. Run the step that fetches it again, as this user."
}

# It is there three times for a moment, possibly on one volume.
check_snapshot_space() {
  if has_stage restored; then
    return
  elif [ -e "$SNAPSHOT" ]; then
    require_space "$DATA_DIR" $((2 * SNAPSHOT_KB))
  else
    require_space "$SNAPSHOT" "$SNAPSHOT_KB"
    require_space "$DATA_DIR" $((3 * SNAPSHOT_KB))
  fi
}

# The service's user cannot enter the private folder.
hand_over_snapshot() {
  trap 'as_owner rm -f "$JOB_DIR/snapshot"; ! has_stage restored || remove_snapshot' EXIT
  has_stage restored || as_owner dd of="$JOB_DIR/snapshot" oflag=nofollow bs=1M status=none <"$SNAPSHOT"
}
