# shellcheck shell=bash disable=SC2034,SC2154
# What hosts.sh adds on this machine if its hosts are nodes of Kubernetes. There is no registry, so each node
# starts with a store of containerd that has all images.

NODE_PACKAGES=containerd,runc,containernetworking-plugins,nftables,catatonit,dumb-init,busybox-static,postgresql
# The kubelet needs these of cgroup v1.
CONTROLLERS=(cpu cpuacct cpuset memory devices freezer blkio pids)
STORE=$TARGET/lab/containerd
KUBERNETES=$TARGET/tools/installed/kube-apiserver/bin

# Prints a cgroup for this lab in each hierarchy, below those of the caller.
node_cgroups() {
    local name own
    for name in "${CONTROLLERS[@]}"; do
        own=$(sed -n "s/^[0-9]*:$name://p" /proc/self/cgroup)
        [ -n "$own" ] || fail "Pods need cgroup v1, with a hierarchy of its own for $name."
        echo "/sys/fs/cgroup/$name${own%/}/$NETWORK"
    done
}

# HOST. Each kubelet then has a tree of its own.
enter_node_cgroups() {
    local group
    for group in $NODE_CGROUPS; do
        mkdir -p "$group"
        echo 1 >"$group/cgroup.clone_children"
        [ ! -e "$group/cpuset.cpus" ] || cp "$group"/../cpuset.{cpus,mems} "$group/"
        mkdir -p "$group/$1"
        echo $$ >"$group/$1/cgroup.procs"
    done
}

remove_node_cgroups() {
    local group
    for group in $NODE_CGROUPS; do
        [ ! -d "$group" ] || retry find "$group" -depth -type d -delete
    done
}

# HOST. Node N has the pods 10.78.N.0/24, and Services are in 10.79.0.0/24.
route_pods() {
    local number
    # A new namespace inherits this from the machine, and a host cannot change it.
    nsenter --net="/run/netns/$NETWORK.$1" sh -c 'echo 1 >/proc/sys/net/ipv4/ip_forward'
    {
        echo 'route add default via 10.77.0.1'
        [ "$1" != ops ] || echo "route add 10.79.0.0/24 via $(address h1)"
        for number in {1..9}; do
            if [ "$1" = "h$number" ]; then
                echo "route add blackhole 10.78.$number.0/24"
            else
                echo "route add 10.78.$number.0/24 via $(address "h$number")"
            fi
        done
    } | ip -n "$NETWORK.$1" -batch -
}

store() { "$IMAGE/usr/bin/ctr" --address "$STORE.part/socket" --namespace k8s.io "$@" >/dev/null; }

# NAME CONFIGURATION [FILE=NAME...]: an image of what is in ./root, the C library, and these programs.
add_image() {
    local entry
    mkdir -p root/usr/local/bin
    cp --parents --dereference /lib64/ld-linux-x86-64.so.2 /lib/x86_64-linux-gnu/lib{c.so.6,dl.so.2,pthread.so.0,resolv.so.2} root/
    for entry in "${@:3}"; do cp --link --dereference "${entry%=*}" "root/usr/local/bin/${entry##*=}"; done
    tar -C root -cf layer .
    cat >config <<END
{"os": "linux", "architecture": "amd64", "config": $2,
 "rootfs": {"type": "layers", "diff_ids": ["sha256:$(openssl sha256 <layer | awk '{ print $2 }')"]}}
END
    echo "[{\"RepoTags\": [\"$1\"], \"Config\": \"config\", \"Layers\": [\"layer\"]}]" >manifest.json
    tar -c manifest.json config layer | store images import -
    rm -r root layer config manifest.json
}

# TOOL PROGRAM. Like the makers' images, it has BusyBox, and dumb-init as the parent of the server.
add_bao_image() {
    local applet
    install -D "$IMAGE/bin/busybox" root/bin/busybox
    for applet in $(root/bin/busybox --list); do [ -e "root/bin/$applet" ] || ln -s busybox "root/bin/$applet"; done
    install -d -m 1777 root/tmp
    printf '%s\n' '#!/usr/local/bin/dumb-init /bin/sh' 'exec "$@"' | install -D /dev/stdin root/usr/local/bin/docker-entrypoint.sh
    add_image "lab.test/openbao:$1" '{}' "$TARGET/tools/$1=$2" "$IMAGE"/usr/bin/{dumb-init=dumb-init,flock=flock}
}

fill_store() (
    mkdir -p "$STORE.part"
    cd "$STORE.part" || exit
    printf '%s\n' 'version = 2' 'disabled_plugins = ["io.containerd.grpc.v1.cri", "io.containerd.internal.v1.opt"]' >settings
    unshare --net --mount "$IMAGE/usr/bin/containerd" --config settings --root "$STORE" --state "$PWD/state" --address "$PWD/socket" 2>log &
    trap 'kill $!; wait; rm -rf "$STORE.part"' EXIT
    retry store version
    if [ ! -e "$STORE/filled" ]; then
        add_image lab.test/pause:1 '{"Entrypoint": ["/usr/local/bin/catatonit", "-P"]}' "$IMAGE/usr/bin/catatonit=catatonit"
        for name in kube-{apiserver,controller-manager,scheduler}; do
            add_image "lab.test/$name:$("$KUBERNETES/kubeadm" version -o short)" '{}' "$KUBERNETES/$name=$name"
        done
        add_image lab.test/etcd:3.6.0 '{}' "$TARGET"/tools/{etcd-3.6=etcd,etcdutl=etcdutl}
        add_bao_image bao bao
        add_bao_image bao-2.6 bao
        add_bao_image vault vault
    fi
    store images import "$TARGET/lab/quorate.oci.tar"
    # What the Dockerfile for restore tests in docs/reference/helm-chart.md builds.
    install -D "$TARGET/tools/bao" root/usr/bin/bao
    layer=$(tar -xOf "$TARGET/lab/quorate.oci.tar" manifest.json | grep -oP '"Layers":\["\K[^"]*')
    tar -xOf "$TARGET/lab/quorate.oci.tar" "$layer" | tar -xC root
    add_image registry.example.com/quorate-bao:0.1.0 '{}'
    touch "$STORE/filled"
)

# FROM TO. Only the databases of a store ever change in place.
copy_store() {
    cp --archive --link "$1" "$2"
    (cd "$1" && cp --parents --remove-destination ./*/*.db "$2/")
}

create_node_layers() (
    local all=$STATE/all name
    for name in kubectl helm coredns; do link_tool $name "$all/usr/local/bin/$name"; done
    cp --link "$KUBERNETES"/{kubeadm,kubelet,kube-proxy} "$all/usr/local/bin/"
    for name in containerd postgresql; do ln -s /dev/null "$all/etc/systemd/system/$name.service"; done
    echo "nameserver $(address ops)" >"$all/etc/resolv.conf"
    # A client tries the next API server if one refuses its connection.
    for name in h{1..3}; do echo "$(address "$name") api.lab.test"; done >>"$all/etc/hosts"
    cp -r "$SOURCE/../packaging" "$all/home/admin/"
    # Like the disks of a cloud: root owns them, and each node can mount them.
    install -d -m 700 "$STATE"/volumes/{1..30}/lost+found

    mkdir -m 700 "$all/etc/lab"
    create_certificate openbao "$all/etc/lab/pods" -CA "$STATE/ca.crt" -CAkey "$STATE/ca.key" -addext basicConstraints=CA:FALSE \
        -addext "subjectAltName=$(echo 'DNS:*.openbao-internal'{,.openbao.svc,.openbao.svc.cluster.local} | tr ' ' ,)"
    "$KUBERNETES/kubeadm" token generate >"$all/etc/lab/token"
    "$KUBERNETES/kubeadm" certs certificate-key >"$all/etc/lab/certificate-key"

    exec 9<"$TARGET/lab"
    flock 9
    for name in "${BASH_SOURCE[0]}" "$SOURCE/../xtask/src/tools.rs" "$TARGET"/tools/{bao,bao-2.6}; do
        [ "$STORE/filled" -nt "$name" ] || rm -rf "$STORE"{,.part}
    done
    [ "$STORE/filled" -nt "$TARGET/lab/quorate.oci.tar" ] || fill_store
    copy_store "$STORE" "$STATE/containerd"
)

# After the hosts have their packages.
form_kubernetes() {
    local host
    login h1 sudo /opt/lab/setup.sh start_control_plane
    if [ "$cluster" = etcd ]; then
        for host in h2 h3; do join_node $host --control-plane; done
    else
        each join_node h2 h3
    fi
    for host in ops h1 h2 h3; do
        login h1 sudo cat /etc/kubernetes/admin.conf | login $host /opt/lab/setup.sh use_kubernetes
    done
}

join_node() { login "$1" sudo /opt/lab/setup.sh join_kubernetes "${@:2}"; }
