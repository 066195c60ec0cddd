# shellcheck shell=sh
# The settings of an OpenBao or Vault service.

# Without a fresh inspection, the values at the top are assumptions.
check_settings() {
  # An inspection of this machine may have resolved a link.
  if [ -n "$MACHINE" ] && { has_data_in "$DATA_DIR" || [ -d "$DATA_DIR/.quorate" ]; }; then return; fi
  { unit_settings && echo "$CONFIG_FILES" | while read -r file; do
    if unit_settings | grep -qF "${file%/*}"; then as_owner grep -Ev '^[[:space:]]*(#|//)' "$file" || true; fi
  done; } | grep -qiE "path\"?[=: ]+\"?$DATA_DIR/?(\"| |\$)" ||
    fail "The settings of $UNIT do not name $DATA_DIR. $REMEDY"
}
