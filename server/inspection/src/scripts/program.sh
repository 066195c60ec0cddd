# shellcheck shell=sh disable=SC2154
# The version of $program and the variables of $unit. The arguments are its environment files.
path=$(command -v "$program")
if [ ! -f "$path" ]; then
    report_value no-program "$program"
elif [ "$(head -c 4 "$path" | tail -c 3)" != ELF ]; then
    report_value script "$path"
elif ! as_service true 2>/dev/null; then
    report_value no-user "$user"
else
    report_value program "$path"
    systemctl show-environment | report defaults
    systemctl show -p Environment,UnsetEnvironment "$unit" | report variables
    # systemd reads them as root too.
    for file; do
        [ -f "$file" ] || continue
        report_value file "$file"
        timeout 20 cat "$file" | report content
    done
    if [ "$(id -u "$user")" = 0 ]; then
        # shellcheck disable=SC2034
        user=nobody group='' other_groups=''
    fi
    as_service env -i HOME=/ "$path" --version 2>/dev/null | report version
    # The same candidates as in the script of a restore.
    for tool in ${needs_tool:+"${path}utl" "${path}ctl" etcdutl etcdctl}; do
        tool=$(command -v "$tool") || continue
        as_service env -i HOME=/ "$tool" snapshot restore --help 2>&1 | grep -q -e --skip-hash-check || continue
        as_service env -i HOME=/ "$tool" version 2>/dev/null | report restore-tool
    done
fi
