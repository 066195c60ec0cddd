#!/bin/bash
# Small Debian hosts with real systemd and sshd, in a network without a route to the outside. Needs root.
#
#   up [ROW...]         h1, h2 and h3 with these rows of lab/installations.sh, and Quorate on the host ops
#                       (default: etcd-debian openbao-shamir; another version: openbao-shamir@bao-2.6)
#   install             install Quorate's package again
#   new HOST...         fresh hosts, h1 to h9, with packages, certificates and settings
#   off HOST...         cut the power
#   on HOST...          switch on, and wait for ssh
#   reboot [HOST...]    reboot at once, and wait for new boot IDs (default: all that are on, except ops)
#   slow SECONDS HOST...  delay each shutdown, while the members still run
#   unseal [HOST...]    wait for these members and unseal them (default: those that are sealed now)
#   ssh HOST [COMMAND]  as the user admin, who has sudo
#   logs                print the last log lines of systemd, Quorate and the members
#   run COMMAND...      run a program of this machine in the network of ops, where Quorate is at 127.0.0.1:7878
#   down                remove the lab
#
#   LAB                 the lab's name, to have several at once (default: default)
#   LAB_PACKAGE         Quorate's package (default: target/lab/quorate.deb)
#   LAB_DEPLOYMENT      `deployment` in [clusters.hosts], or none (default: that of the row)
#   LAB_OWNER           a process ID: the lab is removed when that process ends
set -euo pipefail
shopt -s nullglob
umask 022

SELF=$(realpath "$0")
SOURCE=$(dirname "$SELF")
TARGET=$(cd "$SOURCE/.." && realpath -m "${CARGO_TARGET_DIR:-target}")
LAB=${LAB:-default}
STATE=$TARGET/lab/running/$LAB
NETWORK=quorate-lab.$LAB
PACKAGE=${LAB_PACKAGE:-$TARGET/lab/quorate.deb}
# The release of this machine has the libraries that Quorate was linked with.
RELEASE=$(sed -n 's/^VERSION_CODENAME=//p' /etc/os-release)
SYSTEM=systemd-sysv,dbus,openssh-server,sudo,iproute2,curl,ca-certificates,python3,procps,less,adduser
# Empty unless the hosts are nodes of Kubernetes.
NODE_CGROUPS=
# How long a host is silent during a reboot.
BOOT_SECONDS=8
# shellcheck source=lab/installations.sh
. "$SOURCE/installations.sh"
# shellcheck source=lab/kubernetes/nodes.sh
. "$SOURCE/kubernetes/nodes.sh"

has_nodes() { [ -n "$NODE_CGROUPS" ]; }

fail() {
    echo "$*" >&2
    exit 1
}

retry() {
    local end=$((SECONDS + 180))
    until "$@" >/dev/null 2>&1; do
        ((SECONDS < end)) || fail "Timed out: $*"
        sleep 0.5
    done
}

# FUNCTION ARGUMENT...: calls it for all arguments at once.
each() {
    local argument pid pids=() status=0
    for argument in "${@:2}"; do
        "$1" "$argument" &
        pids+=($!)
    done
    for pid in "${pids[@]}"; do wait "$pid" || status=$?; done
    return "$status"
}

address() {
    case $1 in
    ops) echo 10.77.0.10 ;;
    h[1-9]) echo "10.77.0.1${1#h}" ;;
    *) fail "There is no host $1. Use ops, or h1 to h9." ;;
    esac
}

login() {
    local ip
    ip=$(address "$1") || return
    nsenter --net="/run/netns/$NETWORK" ssh -F "$STATE/all/etc/ssh/ssh_config.d/lab.conf" -i "$STATE/id" \
        -o "UserKnownHostsFile=$STATE/all/etc/ssh/ssh_known_hosts" -o BatchMode=yes \
        -o ConnectTimeout=5 -o ServerAliveInterval=10 "admin@$ip" "${@:2}"
}

image() (
    mkdir -p "$TARGET/lab"
    exec 9<"$TARGET/lab"
    flock 9
    if ! hash mmdebstrap systemd-nspawn ip ssh openssl mkfs.ext4 2>/dev/null; then
        apt-get update -qq
        DEBIAN_FRONTEND=noninteractive apt-get install -qq -y --no-install-recommends \
            mmdebstrap systemd-container iproute2 openssh-client openssl e2fsprogs
    fi
    [ ! -d "$IMAGE" ] || return 0
    echo "Creating a Debian system ($RELEASE, once)" >&2
    # shellcheck disable=SC2016
    mirror=$(apt-get indextargets --no-release-info --format '$(REPO_URI) $(RELEASE) $(COMPONENT)' |
        awk -v release="$RELEASE" '$2 == release && $3 == "main" && !seen[$1]++ { print $1 }' | sed -n 1p)
    [ -n "$mirror" ] || fail "The sources of apt have no mirror for $RELEASE."
    root=$IMAGE.part
    rm -rf --one-file-system "$root"
    # shellcheck disable=SC2016
    unshare --mount mmdebstrap --quiet --variant=minbase --include="$SYSTEM" \
        --customize-hook='chroot "$1" sh -c "cd /usr/src && apt-get -qq download etcd-server etcd-client"' \
        "$RELEASE" "$root" "$mirror"
    mv "$root" "$IMAGE"
)

# NAME FILE_STEM [OPTION...]
create_certificate() {
    openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 365 -subj "/CN=$1" \
        -keyout "$2.key" -out "$2.crt" "${@:3}" 2>/dev/null
}

# TOOL PATH. With hard links, all hosts share one copy in memory. The overlay keeps them from changing it.
link_tool() {
    [ -e "$TARGET/tools/$1" ] || fail "$1 is not installed. Run: cargo xtask tools --full"
    mkdir -p "$(dirname "$2")"
    cp --recursive --link --dereference "$TARGET/tools/$1" "$2"
}

# The layers above the image: `all` for all hosts, and `members` for all but ops.
create_layers() {
    local all=$STATE/all name tool
    mkdir -p "$all"/{etc/{ssh/ssh_config.d,ssl,sudoers.d,systemd/system},opt/lab} "$STATE/members"
    cp -r "$SOURCE"/{client.py,installations.sh,setup.sh,kubernetes} "$all/opt/lab/"
    for name in etcd-server etcd-client; do cp "$IMAGE/usr/src/$name"_*.deb "$all/opt/lab/$name.deb"; done
    for tool in etcd-3.{5,6,7} etcdctl bao vault; do link_tool "$tool" "$all/opt/lab/programs/$tool"; done
    link_tool ansible "$all/opt/lab/ansible"
    for name in "${ROWS[@]}"; do
        select_row "$name"
        [ "$path" = - ] || link_tool "$program" "$STATE/members$path"
        for tool in ${clients//[,-]/ }; do link_tool "$tool" "$STATE/members${path%/*}/$tool"; done
    done

    create_certificate lab-ca "$STATE/ca"
    cp "$STATE/ca.crt" "$all$CA"
    openssl rand -out "$STATE/seal.key" 32
    echo '127.0.0.1 localhost' >"$all/etc/hosts"
    for name in ops h{1..9}; do echo "$(address "$name") $name.lab.test $name"; done >>"$all/etc/hosts"
    touch "$all/etc/resolv.conf"
    for name in console-getty.service e2scrub_reap.service {apt-daily,apt-daily-upgrade,fstrim,e2scrub_all}.timer; do
        ln -s /dev/null "$all/etc/systemd/system/$name"
    done

    cp --preserve "$IMAGE"/etc/{passwd,group,shadow,gshadow} "$all/etc/"
    useradd --prefix "$all" --uid 1000 --user-group --no-log-init --shell /bin/bash admin 2>/dev/null
    echo 'admin ALL=(ALL) NOPASSWD: ALL' >"$all/etc/sudoers.d/admin"
    ssh-keygen -q -t ed25519 -N '' -C lab -f "$STATE/id"
    install -d -o 1000 -g 1000 -m 700 "$all"/home/admin{,/.ssh}
    install -o 1000 -g 1000 -m 600 "$STATE/id.pub" "$all/home/admin/.ssh/authorized_keys"
    install -o 1000 -g 1000 -m 600 "$IMAGE/etc/skel/.profile" "$all/home/admin/"
    echo "* $(<"$IMAGE/etc/ssh/ssh_host_ed25519_key.pub")" >"$all/etc/ssh/ssh_known_hosts"
    # The default key exchange takes most of the processor time of a login.
    echo 'KexAlgorithms curve25519-sha256' >"$all/etc/ssh/ssh_config.d/lab.conf"
}

create_host() {
    local files=$STATE/hosts/$1/upper ip
    ip=$(address "$1")
    remove_host "$1"
    mkdir -p "$STATE/hosts/$1"/{upper/etc,work,root}
    echo "$1" >"$files/etc/hostname"
    openssl rand -hex 16 >"$files/etc/machine-id"
    mkdir -m 700 "$files/etc/lab"
    cp "$STATE/seal.key" "$files/etc/lab/"
    create_certificate "$1.lab.test" "$files/etc/lab/tls" -CA "$STATE/ca.crt" -CAkey "$STATE/ca.key" \
        -addext "subjectAltName=DNS:$1.lab.test" -addext basicConstraints=CA:FALSE \
        -addext extendedKeyUsage=serverAuth,clientAuth
    ip netns add "$NETWORK.$1"
    # The other hosts remember the hardware address of a former host with this name.
    ip -n "$NETWORK" link add "$1" master br0 type veth \
        peer name eth0 address "02:00:00:00:00:${ip##*.}" netns "$NETWORK.$1"
    printf '%s\n' "address add $ip/24 dev eth0" 'link set eth0 up' 'link set lo up' | ip -n "$NETWORK.$1" -batch -
    if has_nodes; then
        route_pods "$1"
        copy_store "$STATE/containerd" "$STATE/hosts/$1/containerd"
    fi
    on "$1"
}

remove_host() {
    off "$1"
    ip -n "$NETWORK" link delete "$1" 2>/dev/null || true
    [ ! -e "/run/netns/$NETWORK.$1" ] || ip netns delete "$NETWORK.$1"
    rm -rf --one-file-system "$STATE/hosts/$1"
}

# Runs while the host has power. Its mounts are in a namespace of their own, so they end with it.
power() {
    local host=$STATE/hosts/$1 layers=$STATE/all:$IMAGE name status options=(--capability=CAP_NET_ADMIN)
    if [ "$1" = ops ]; then ROWS=(); else layers=$STATE/members:$layers; fi
    echo $$ >"$CGROUP/$1/power/cgroup.procs"
    mount -t overlay overlay -o "lowerdir=$layers,upperdir=$host/upper,workdir=$host/work,redirect_dir=on" "$host/root"
    for name in "${ROWS[@]}"; do
        select_row "$name"
        [ "$disk" != - ] || continue
        [ -e "$host/$row.disk" ] || mkfs.ext4 -q "$host/$row.disk" 4G
        mount --mkdir -o loop "$host/$row.disk" "$host/root$disk"
    done
    if has_nodes && [ "$1" != ops ]; then
        enter_node_cgroups "$1"
        # The snapshots of containerd cannot be on an overlay.
        options=(--capability=all --system-call-filter='@keyring bpf' --bind="$host/containerd:/var/lib/containerd" --bind="$STATE/volumes:/mnt")
    fi
    mount --mkdir -t tmpfs none /run/systemd
    while :; do
        ip -n "$NETWORK" link set "$1" up
        mkdir "$CGROUP/$1/system"
        status=0
        (
            echo $BASHPID >"$CGROUP/$1/system/cgroup.procs"
            # With a passive console, systemd would block on its messages during a long shutdown.
            exec unshare --mount sh -c 'umount -l /sys/fs/cgroup; mount -t cgroup2 none /sys/fs/cgroup && exec "$@"' - \
                systemd-nspawn --quiet --boot --directory "$host/root" --machine "$1" --register=no --keep-unit \
                --console=read-only --resolv-conf=off --timezone=off --link-journal=no "${options[@]}" \
                --network-namespace-path="/run/netns/$NETWORK.$1"
        ) || status=$?
        # Otherwise the kernel would refuse connections, and the host would not be silent.
        ip -n "$NETWORK" link set "$1" down
        # With 133, the host asks for a reboot.
        [ $status = 133 ] || return $status
        remove_cgroup "$CGROUP/$1/system"
        sleep $BOOT_SECONDS
    done
}

remove_cgroup() {
    [ -d "$1" ] || return 0
    echo 1 >"$1/cgroup.kill"
    retry find "$1" -depth -type d -delete
}

is_on() { grep -qs 'populated 1' "$CGROUP/$1/cgroup.events"; }

on() {
    [ -d "$STATE/hosts/$1" ] || fail "There is no host $1. Create it with: new $1"
    if ! is_on "$1"; then
        off "$1"
        mkdir -p "$CGROUP/$1/power"
        setsid --fork unshare --mount "$SELF" power "$1" </dev/null >>"$STATE/hosts/$1/log" 2>&1
    fi
    (retry login "$1" true) || fail "$1 does not boot: $(<"$STATE/hosts/$1/log")"
}

off() {
    address "$1" >/dev/null
    ip -n "$NETWORK" link set "$1" down 2>/dev/null || true
    remove_cgroup "$CGROUP/$1"
}

boot_id() { login "$1" cat /proc/sys/kernel/random/boot_id; }

has_other_boot_id() {
    local id
    id=$(boot_id "$1") && [ "$id" != "$2" ]
}

reboot_host() {
    local before
    before=$(boot_id "$1")
    # The shutdown may end the connection.
    login "$1" sudo systemctl reboot || [ $? = 255 ]
    retry has_other_boot_id "$1" "$before"
}

# From outside, because the host may hang or be off. init.scope is systemd itself.
print_logs() {
    local name units=(init.scope quorate)
    for name in "${ROWS[@]}"; do
        select_row "$name"
        units+=("$unit")
    done
    for name in "${units[@]}"; do
        journalctl --directory "$1/upper/var/log/journal" --quiet --lines 20 --unit "$name" | cut -c -500 || true
    done
}

install_quorate() {
    login ops 'cat >quorate.deb && sudo dpkg --force-confold --force-unsafe-io --install quorate.deb >/dev/null &&
        rm quorate.deb && { systemctl is-active --quiet quorate || ! sudo journalctl -u quorate -n 20 >&2; }' <"$PACKAGE"
}

new_host() {
    create_host "$1"
    login "$1" sudo /opt/lab/setup.sh new_host "${ROWS[@]}"
}

first_host() {
    create_host "$1"
    if [ "$1" = ops ]; then
        login ops install -m 600 /dev/stdin .ssh/id_ed25519 <"$STATE/id"
        install_quorate
        login ops /opt/lab/setup.sh configure_ops
    else
        login "$1" sudo /opt/lab/setup.sh first_host "${ROWS[@]}"
    fi
}

connect() { login ops /opt/lab/setup.sh connect "${LAB_DEPLOYMENT:-usual}" "$1"; }

up() {
    local name owner kinds=
    [ $# != 0 ] || set -- etcd-debian openbao-shamir
    for name; do
        select_row "$name"
        [[ $kinds != *${cluster/vault/bao}* ]] || fail "A lab has at most one etcd, and one OpenBao or Vault."
        [ "$unit" != kubelet ] || [ $# = 1 ] || fail "A lab with Kubernetes has one row."
        kinds+=${cluster/vault/bao}
    done
    [ -f "$PACKAGE" ] || fail "There is no $PACKAGE. Run: cargo xtask lab up"
    down
    NODE_CGROUPS=
    if [ "$unit" = kubelet ]; then
        NODE_CGROUPS=$(node_cgroups)
        SYSTEM+=,$NODE_PACKAGES
    fi
    IMAGE=$TARGET/lab/$RELEASE-$(cksum <<<"$SYSTEM" | cut -d ' ' -f 1)
    image
    for owner in "$TARGET"/lab/running/*/owner; do
        [ -d "/proc/$(<"$owner")" ] || LAB=$(basename "${owner%/owner}") "$SELF" down
    done
    install -d -m 700 "$STATE"
    ROWS=("$@")
    declare -p ROWS CGROUP NODE_CGROUPS IMAGE >"$STATE/settings"
    if [ -n "${LAB_OWNER:-}" ]; then
        echo "$LAB_OWNER" >"$STATE/owner"
        setsid --fork "$SELF" watch-owner </dev/null >/dev/null 2>&1
    fi
    create_layers
    if has_nodes; then create_node_layers; fi
    ip netns add "$NETWORK"
    printf '%s\n' 'link add br0 address 02:00:00:00:00:01 type bridge' 'address add 10.77.0.1/24 dev br0' \
        'link set br0 up' 'link set lo up' | ip -n "$NETWORK" -batch -
    each first_host ops h1 h2 h3
    if has_nodes; then form_kubernetes; fi
    each connect "${ROWS[@]}"
}

# Also removes a lab that was only half created.
down() (
    if [ -d "$STATE" ]; then
        # After a killed test, its watcher and the next lab both do this.
        exec 9<"$STATE"
        flock 9
    fi
    each remove_host ops h{1..9}
    remove_cgroup "$CGROUP"
    remove_node_cgroups
    [ ! -e "/run/netns/$NETWORK" ] || ip netns delete "$NETWORK"
    rm -rf --one-file-system "$STATE"
)

main() {
    local action=${1:-help} host
    if [[ $action =~ ^(help|--help|-h)$ ]]; then
        sed -n '2,/^set /s/^# \?//p' "$SELF"
        return
    fi
    shift
    [ $EUID = 0 ] || fail "The lab needs root."
    [[ $LAB =~ ^[a-z0-9-]+$ ]] || fail "LAB must consist of small letters, digits and -."
    # The hosts stay below the cgroup of the caller, so its limits apply to them.
    CGROUP=$(findmnt --first-only -n -t cgroup2 -o TARGET)$(sed -n 's/^0:://p' /proc/self/cgroup)/$NETWORK
    if [ -f "$STATE/settings" ]; then
        # shellcheck source=/dev/null
        . "$STATE/settings"
    elif [[ ! $action =~ ^(up|down)$ ]]; then
        fail "The lab $LAB is not up."
    fi
    case $action in
    up) up "$@" ;;
    install) install_quorate ;;
    new) each new_host "$@" ;;
    on | off) each "$action" "$@" ;;
    reboot)
        [ $# != 0 ] || for host in h{1..9}; do ! is_on "$host" || set -- "$@" "$host"; done
        each reboot_host "$@"
        ;;
    slow) for host in "${@:2}"; do login "$host" sudo /opt/lab/setup.sh slow_shutdown "$1"; done ;;
    unseal) login ops lab-client unseal "$@" ;;
    ssh) login "$@" ;;
    logs)
        for host in "$STATE"/hosts/*; do print_logs "$host"; done
        ! has_nodes || login ops 'kubectl --request-timeout 5s get pods --all-namespaces --output wide'
        ;;
    run)
        # shellcheck disable=SC2016
        exec ip netns exec "$NETWORK.ops" sh -c 'mount --bind "$0" /etc/hosts && exec "$@"' "$STATE/all/etc/hosts" "$@"
        ;;
    down) down ;;
    power) power "$1" ;;
    watch-owner)
        while [ -d "/proc/$LAB_OWNER" ] && [ -d "$STATE" ]; do sleep 1; done
        [ ! -d "$STATE" ] || down
        ;;
    *) fail "There is no command $action. See: $0 help" ;;
    esac
}

main "$@"
