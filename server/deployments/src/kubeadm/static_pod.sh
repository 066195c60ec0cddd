# shellcheck shell=sh disable=SC2034
# An etcd member that the kubelet runs from a manifest. `systemd/service.sh` has the same entry points. Nothing here
# uses the API of Kubernetes, which is down when etcd is.

find_manifest() {
  if [ -f "$MANIFESTS/$1.yaml" ]; then echo "$MANIFESTS/$1.yaml"; else echo "$KEPT_OFF/$1.yaml"; fi
}

# Takes a flag, and the component if it is not etcd.
read_flag() {
  sed -En "s/^ *- [\"']?--$1=([^\"' ]*).*/\\1/p" "$(find_manifest "${2:-etcd}")" | tail -n 1
}

check_service() {
  MANIFESTS=/etc/kubernetes/manifests KEPT_OFF=/etc/kubernetes/quorate-keep-off
  OWNER=0 GROUP=0 PROGRAM=etcd
  is_this_machine || fail "This script is for $HOST, and this machine is $(uname -n)."
  require_tools flock pgrep
  [ -f "$(find_manifest etcd)" ] ||
    fail "There is no $MANIFESTS/etcd.yaml. If you have moved it away, move it to $KEPT_OFF/. Add a new machine with: kubeadm join --control-plane"
  for file in "$MANIFESTS"/*; do
    [ "$file" = "$MANIFESTS/etcd.yaml" ] || ! grep -qs -e '--listen-peer-urls' "$file" ||
      fail "The kubelet would also start etcd from $file. Move that file out of $MANIFESTS."
  done
  IMAGE=$(sed -En "s/^[ -]*image: *[\"']?([^\"' ]*).*/\\1/p" "$(find_manifest etcd)" | head -n 1)
}

# Without a fresh inspection, the values at the top are assumptions.
check_settings() {
  [ -z "$MACHINE" ] || return 0
  if [ "$(read_flag data-dir)$(read_flag wal-dir)" != "$DATA_DIR$LOG_DIR" ] || ! grep -qE "^ *path: $DATA_DIR/?\$" "$(find_manifest etcd)"; then
    fail "The manifest of etcd has other directories than $DATA_DIR. $REMEDY"
  fi
}

check_directory() {
  [ -z "$(find_process)" ] || is_database_locked || { sleep 3 && [ -z "$(find_process)" ]; } || is_database_locked ||
    fail "etcd runs, but not with the data in $DATA_DIR. $REMEDY"
}

check_can_start() {
  pgrep -x kubelet >/dev/null || fail "The kubelet does not run, so nothing would stop or start etcd. Run: sudo systemctl start kubelet"
}

check_peer_address() {
  [ "$(read_flag initial-advertise-peer-urls)" = "$RAFT_ADDRESS" ] ||
    fail "etcd advertises $(read_flag initial-advertise-peer-urls) here, and the plan adds $RAFT_ADDRESS. Plan again with the advertised address."
}

# The new flags go next to that of the peer address.
check_can_edit() {
  check_peer_address
}

lock_member() {
  lock_host
}

find_process() {
  for process in $(pgrep -x etcd); do
    if grep -qszxF -e "--listen-peer-urls=$(read_flag listen-peer-urls)" "/proc/$process/cmdline"; then echo "$process"; fi
  done
}

# Takes a component. While its sandbox exists, the kubelet may still start a container that has crashed.
has_pod() {
  for logs in "/var/log/pods/kube-system_$1"-*_????????????????????????????????; do
    ! grep -qsF "pod${logs##*_}" /proc/[0-9]*/cgroup || return 0
  done
  return 1
}

# An API server without its etcd accepts requests and never responds. Each kubelet that asks it then starts no pod
# for minutes. After a restore, it must also forget its caches.
keep_member_off() {
  mkdir -p "$KEPT_OFF"
  if [ -f "$MANIFESTS/kube-apiserver.yaml" ] && ! read_flag etcd-servers kube-apiserver | grep -q ,; then
    mv "$MANIFESTS/kube-apiserver.yaml" "$KEPT_OFF/"
  fi
  [ ! -f "$MANIFESTS/etcd.yaml" ] || mv "$MANIFESTS/etcd.yaml" "$KEPT_OFF/"
  sync -f "$KEPT_OFF"
  for _ in $(seq 300); do
    has_pod etcd || [ -n "$(find_process)" ] || return 0
    sleep 1
  done
  fail "The kubelet does not stop etcd. Read its log: sudo journalctl --unit kubelet"
}

report_kept_off() {
  say "etcd and its API server stay off while their manifests are in $KEPT_OFF."
}

# Takes the process that must have ended. The kubelet waits up to five minutes after a crash.
await_process() {
  for _ in $(seq 330); do
    running=$(find_process)
    if [ -n "$running" ] && [ "$running" != "$1" ] && sleep 3 && [ "$(find_process)" = "$running" ]; then return; fi
    sleep 1
  done
  fail "etcd does not start. Read its log in /var/log/pods, and that of the kubelet."
}

start_member() {
  [ -f "$MANIFESTS/etcd.yaml" ] || mv "$KEPT_OFF/etcd.yaml" "$MANIFESTS/"
  [ ! -f "$KEPT_OFF/kube-apiserver.yaml" ] || [ -f "$MANIFESTS/kube-apiserver.yaml" ] || mv "$KEPT_OFF/kube-apiserver.yaml" "$MANIFESTS/"
  sync -f "$MANIFESTS"
  await_process none
  say "etcd runs. The API server of this machine works once it is a voter with a quorum."
}

check_restart() {
  [ -f "$MANIFESTS/etcd.yaml" ] || fail "A plan keeps etcd off, with its manifest in $KEPT_OFF. Finish or undo that plan, or replace the member."
}

# The manifest stays, so an interruption cannot leave the member off.
restart_member() {
  record=$RECORDS/$JOB.etcd.$ATTEMPT
  [ -e "$record" ] || find_process >"$record"
  old=$(cat "$record")
  [ -z "$old" ] || [ "$(find_process)" != "$old" ] || kill "$old"
  await_process "$old"
  say "etcd has restarted."
}

# The backup must not be among the manifests: the kubelet starts each file there.
write_join_settings() {
  [ ! -f "$MANIFESTS/etcd.yaml" ] || return 0
  name=$(read_flag name)
  [ "$IS_NAME_CHOSEN" = false ] || name=$MEMBER_NAME
  file=$KEPT_OFF/etcd.yaml
  [ -e "$file.before-$JOB" ] || cp -a "$file" "$file.before-$JOB"
  awk -v name="$name" -v cluster="$PEERS,$name=$RAFT_ADDRESS" '
    /^ *- .?--(name|initial-cluster|initial-cluster-state)=/ { next }
    { print }
    /^ *- .?--initial-advertise-peer-urls=/ {
      sub(/-.*/, "- --")
      print $0 "initial-cluster=" cluster "\n" $0 "initial-cluster-state=existing\n" $0 "name=" name
    }' "$file" >"$file.new"
  sync "$file.new"
  mv "$file.new" "$file"
  say "Changed initial-cluster in the manifest of $name. The backup is $file.before-$JOB."
}

list_restore_tools() {
  echo etcdutl etcdctl etcdutl_of_image
}

# A node usually has the tool only in the image of etcd.
etcdutl_of_image() {
  set -- "$IMAGE" "quorate-$$" etcdutl "$@"
  for directory in "$DATA_DIR" ${LOG_DIR:+"${LOG_DIR%/*}"}; do
    [ ! -d "$directory" ] || set -- --mount "type=bind,src=$directory,dst=$directory,options=rbind:rw" "$@"
  done
  ctr --namespace k8s.io run --rm "$@"
}
