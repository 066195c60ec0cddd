# shellcheck shell=sh disable=SC2154
# How the server of $program runs in this container. A shell may have changed its settings before its start.
set +f
for process in /proc/[0-9]*; do
    tr '\0' ' ' <"$process/cmdline" | grep -qE "^([^ ]*/)?$program server " || continue
    report arguments <"$process/cmdline"
    # A program with capabilities hides them, and usually has those of the container.
    { cat "$process/environ" || cat /proc/self/environ; } | report variables
    readlink "$process/cwd" | report directory
    "$program" version | report version
    "$program" status -tls-skip-verify -format=json | report status
    id -u | report user
done 2>/dev/null
