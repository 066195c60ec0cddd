# shellcheck shell=sh disable=SC2154
# What systemd knows about $unit. It can be any service, so this reads none of its files.
for tool in systemctl base64 find findmnt getent realpath setpriv timeout; do
    if ! command -v "$tool" >/dev/null; then
        echo "The inspection needs the program $tool. Install it." >&2
        exit 1
    fi
done
# The script of an interrupted job may be about to reload.
if systemctl show -p NeedDaemonReload "$unit" | grep -q =yes; then
    sleep 2
fi
shown=$(systemctl show -p "$properties" "$unit") || exit
report_value unit "$shown"
uname -n | report hostname
hostname -I 2>/dev/null | report addresses
