# shellcheck shell=sh disable=SC2154
# The start of each round. Its values are in variables before this text.
set -fu
export LC_ALL=C PATH="$PATH:/usr/sbin:/sbin"
exec </dev/null
cd / || exit

# KEY: prints stdin as one line. The limit is MAX_VALUE_BYTES of report.rs.
report() {
    printf '\nquorate %s %s\n' "$1" "$(head -c 65536 | base64 -w 0)"
}

# KEY VALUE
report_value() {
    printf %s "$2" | report "$1"
}

# The service may own its settings, so they must not lead root to other files.
as_service() {
    if [ "$(id -u "$user")" = "$(id -u)" ]; then
        timeout -k 1 20 "$@"
        return
    fi
    primary=$(id -g "$user")
    [ -z "$group" ] || primary=$(getent group "$group" | cut -d: -f3)
    all=$(id -G "$user" | tr ' ' ,)
    for name in $other_groups; do
        all=$all,$(getent group "$name" | cut -d: -f3)
    done
    timeout -k 1 20 setpriv --reuid "$(id -u "$user")" --regid "$primary" --groups "$all" "$@"
}
