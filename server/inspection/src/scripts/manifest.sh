# shellcheck shell=sh
# The manifests in the arguments, and the etcd processes of this machine.
for file; do
    [ -f "$file" ] || continue
    report_value file "$file"
    report content <"$file"
done
uname -n | report hostname
systemctl is-enabled kubelet 2>/dev/null | report kubelet
for process in $(pgrep -x etcd); do
    cat "/proc/$process/cmdline"
done 2>/dev/null | report processes
