#!/bin/bash
# Runs containerd or the kubelet on a host of the lab, which shares its kernel with the machine. They see cgroup v1,
# where the controllers are, while systemd keeps v2. Their other mounts reach the whole host.
set -euo pipefail
[ -n "${HAS_OWN_MOUNTS:-}" ] || HAS_OWN_MOUNTS=yes exec unshare --mount --propagation unchanged "$0" "$@"
mount --make-rprivate /sys
mount --make-rprivate /proc

umount --lazy /sys/fs/cgroup
mount -t tmpfs none /sys/fs/cgroup
for controller in cpu cpuacct cpuset memory devices freezer blkio pids; do
    mount --mkdir -t cgroup -o $controller none /sys/fs/cgroup/$controller
done

# The kubelet insists on these values, and must not set them for the machine.
while read -r name value; do
    echo "$value" >"/run/$1.${name##*/}"
    mount --bind "/run/$1.${name##*/}" "/proc/sys/$name"
done <<END
kernel/keys/root_maxbytes 25000000
kernel/keys/root_maxkeys 1000000
kernel/panic 10
kernel/panic_on_oops 1
vm/overcommit_memory 1
vm/panic_on_oom 0
END
ln -sf null /dev/kmsg
exec "$@"
