# shellcheck shell=sh disable=SC2154
# The services that run $program. Prints only their names and first two words, because arguments can be secret.
{
    systemctl list-unit-files --type=service --no-legend --full
    systemctl list-units --type=service --no-legend --full --all --plain
} | cut -d' ' -f1 | grep -E '^[[:alnum:]][[:alnum:]@._-]*[^@]\.service$' | sort -u |
    xargs -r systemctl show -p Id,ExecStart |
    sed -n -e '/^Id=/p' -e '/^$/p' -e "s/^\(ExecStart={ path=[^ ]*${program}[^ ]* ; argv[^ ]* [^ =]*\).*/\1/p" |
    report units
