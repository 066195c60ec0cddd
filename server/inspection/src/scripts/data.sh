# shellcheck shell=sh disable=SC2154
# The directories in the arguments, and the files that the process $pid has open. The first has $database.
for directory; do
    directory=$(as_service realpath -m "$directory") || exit
    report_value directory "$directory"
    if [ -e "$directory" ] && ! { [ -d "$directory" ] && as_service test -w "$directory"; }; then
        # A read-only file system is a fault of the member, and no reason not to stop it.
        [ -d "$directory" ] && [ "$(stat -c %u "$directory")" = "$(id -u "$user")" ] || report_value foreign "$directory"
    fi
    while [ -n "$directory" ]; do
        if findmnt --fstab --mountpoint "$directory" && ! findmnt --mountpoint "$directory"; then
            unmounted=$directory
        fi >/dev/null 2>&1
        directory=${directory%/*}
    done
done
[ -z "${unmounted-}" ] || report_value unmounted "$unmounted"
if as_service test -s "$1/$database"; then
    report_value data yes
fi
find "/proc/$pid/fd" \( -lname "*/$database" -o -lname '*/????????????????-????????????????.wal' \) \
    -printf '%l\n' 2>/dev/null | head -n 100 | report open
