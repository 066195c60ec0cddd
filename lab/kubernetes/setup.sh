# shellcheck shell=bash disable=SC2154
# What an administrator of Kubernetes does on the hosts; part of ../setup.sh.

# NAME COMMAND...
write_service() {
    cat >"/etc/systemd/system/$1.service" <<END
[Unit]
StartLimitIntervalSec=0
[Service]
ExecStart=${*:2}
KillMode=process
Restart=always
RestartSec=2
[Install]
WantedBy=multi-user.target
END
    systemctl enable --quiet "$1"
}

# As root. etcdutl is only in the image of etcd, as on a usual node.
install_node() {
    cat >/etc/containerd/config.toml <<END
version = 2
[plugins."io.containerd.grpc.v1.cri"]
  disable_apparmor = true
  restrict_oom_score_adj = true
  sandbox_image = "lab.test/pause:1"
  cni.bin_dir = "/usr/lib/cni"
END
    install -D -m 644 /dev/stdin /etc/cni/net.d/pods.conf <<END
{"name": "pods", "cniVersion": "0.4.0", "type": "ptp",
 "ipam": {"type": "host-local", "ranges": [[{"subnet": "10.78.${HOSTNAME#h}.0/24"}]], "routes": [{"dst": "0.0.0.0/0"}]}}
END
    rm /etc/systemd/system/containerd.service
    write_service containerd /opt/lab/kubernetes/as-node.sh containerd
    write_service kubelet /opt/lab/kubernetes/as-node.sh kubelet --housekeeping-interval=30s --config=/var/lib/kubelet/config.yaml \
        --bootstrap-kubeconfig=/etc/kubernetes/bootstrap-kubelet.conf --kubeconfig=/etc/kubernetes/kubelet.conf
    write_service kube-proxy /usr/local/bin/kube-proxy --kubeconfig=/home/admin/.kube/config --proxy-mode=nftables \
        --cluster-cidr=10.78.0.0/16 --{oom-score-adj,conntrack-max-per-core,conntrack-tcp-timeout-{established,close-wait}}=0
    mkdir -p /etc/kubernetes/manifests
    systemctl start containerd
}

# As root on h1.
start_control_plane() {
    cat >/etc/lab/kubeadm.yaml <<END
kind: InitConfiguration
apiVersion: kubeadm.k8s.io/v1beta4
certificateKey: "$(</etc/lab/certificate-key)"
bootstrapTokens:
  - token: $(</etc/lab/token)
---
kind: ClusterConfiguration
apiVersion: kubeadm.k8s.io/v1beta4
clusterName: lab
controlPlaneEndpoint: api.lab.test:6443
encryptionAlgorithm: ECDSA-P256
imageRepository: lab.test
kubernetesVersion: $(kubeadm version -o short)
networking:
  serviceSubnet: 10.79.0.0/24
etcd:
  local:
    imageTag: 3.6.0
---
kind: KubeletConfiguration
apiVersion: kubelet.config.k8s.io/v1beta1
clusterDNS: [10.77.0.10]
# The kernel and the disk belong to the machine of the lab.
cgroupDriver: cgroupfs
evictionHard: {imagefs.available: 0%, nodefs.available: 0%}
failSwapOn: false
imageGCHighThresholdPercent: 100
makeIPTablesUtilChains: false
maxOpenFiles: 4096
oomScoreAdj: 0
END
    kubeadm init --config /etc/lab/kubeadm.yaml --upload-certs --skip-phases=preflight,addon,show-join-command \
        --skip-token-print --skip-certificate-key-print
}

# [--control-plane], as root.
join_kubernetes() {
    kubeadm join api.lab.test:6443 --skip-phases=preflight --token "$(</etc/lab/token)" \
        --discovery-token-unsafe-skip-ca-verification "$@" ${1:+--certificate-key "$(</etc/lab/certificate-key)"}
}

# As admin, with the kubeconfig on stdin.
use_kubernetes() {
    install -D -m 600 /dev/stdin ~/.kube/config
    if [ "$HOSTNAME" != ops ]; then
        sudo systemctl start kube-proxy
        return
    fi
    printf '%s\n' '. {' 'kubernetes cluster.local {' "kubeconfig $HOME/.kube/config" '}' '}' >~/.kube/Corefile
    sudo systemd-run --unit coredns coredns -conf ~/.kube/Corefile
    kubectl taint nodes --selector node-role.kubernetes.io/control-plane node-role.kubernetes.io/control-plane-
    helm template /opt/lab/kubernetes/disks | kubectl create --validate=false --filename -
}

# As admin on ops, for the selected row.
start_statefulset() {
    kubectl create namespace openbao
    sudo kubectl --kubeconfig ~/.kube/config --namespace openbao create secret generic openbao \
        --from-file={/etc/lab/{pods.crt,pods.key,seal.key},ca.crt="$CA"}
    local is_auto=false scheme=http
    [ "$row" != pods-auto ] || is_auto=true scheme=https
    helm install openbao /opt/lab/kubernetes/openbao --namespace openbao \
        --set "program=$cluster,server.image.tag=$program,automatic=$is_auto"
    echo "$scheme://openbao-{}.openbao-internal.openbao.svc.cluster.local:8200" >~/.member-url
}

# As admin on ops.
fetch_etcd_certificates() {
    ssh h1 sudo tar -C /etc/kubernetes/pki/etcd -c ca.crt healthcheck-client.{crt,key} | tar -x
    cp healthcheck-client.crt ~/tls.crt
    cp healthcheck-client.key ~/tls.key
    sudo cp ca.crt "$CA"
    echo 'https://10.77.0.1{}:2379' >~/.member-url
}

# As admin on ops. Pods reach it at the URL in ~/database.url.
start_postgresql() {
    password=$(openssl rand -hex 16)
    settings=$(echo /etc/postgresql/*/main)
    echo "listen_addresses = '*'" | sudo tee -a "$settings/postgresql.conf"
    echo 'host quorate quorate 10.78.0.0/16 scram-sha-256' | sudo tee -a "$settings/pg_hba.conf"
    sudo pg_ctlcluster --skip-systemctl-redirect "$(ls /etc/postgresql)" main start
    sudo -u postgres psql <<<"CREATE USER quorate PASSWORD '$password'; CREATE DATABASE quorate OWNER quorate;"
    echo "postgres://quorate:$password@10.77.0.10:$(pg_lsclusters --no-header | awk '{ print $3 }')/quorate?sslmode=require" >~/database.url
}
