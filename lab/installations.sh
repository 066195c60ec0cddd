# shellcheck shell=bash
# The ways in which a backend is installed. Each follows its product's own guide. Never adjust one to suit Quorate.
#
# To add one, add a row and a function `install_NAME`. It runs as root on a new host, and leaves the package,
# certificates and settings. `program` and `clients` are names in target/tools. `disk` is a mount point.
# With the unit `kubelet`, the hosts are nodes of Kubernetes: see kubernetes/setup.sh.

# name          cluster  unit     program   path                 clients          disk
INSTALLATIONS='
etcd-debian     etcd     etcd     -         -                    -                -
etcd-flags      etcd     etcd     etcd-3.6  /usr/local/bin/etcd  etcdctl,etcdutl  -
etcd-yaml       etcd     etcd     etcd-3.6  /usr/local/bin/etcd  etcdctl,etcdutl  /srv/etcd
openbao-shamir  bao      openbao  bao       /usr/bin/bao         -                -
openbao-auto    bao      secrets  bao       /usr/local/bin/bao   -                -
vault           vault    vault    vault     /usr/bin/vault       -                -
kubeadm         etcd     kubelet  -         -                    -                -
pods-shamir     bao      kubelet  bao       -                    -                -
pods-auto       bao      kubelet  bao       -                    -                -
pods-vault      vault    kubelet  vault     -                    -                -
'

# Sets a variable for each column. NAME@PROGRAM selects another version.
# shellcheck disable=SC2034
select_row() {
    read -r row cluster unit program path clients disk < <(grep "^${1%@*} " <<<"$INSTALLATIONS") || {
        echo "There is no installation $1. Choose from:$INSTALLATIONS" >&2
        return 1
    }
    [[ $1 != *@* ]] || program=${1#*@}
}

FQDN=$HOSTNAME.lab.test
CA=/etc/ssl/lab-ca.pem
FOUNDERS=h1=https://h1.lab.test:2380,h2=https://h2.lab.test:2380,h3=https://h3.lab.test:2380

# USER FOLDER...
add_service_user() {
    useradd --system --shell /bin/false "$1"
    install -d -o "$1" -g "$1" -m 700 "${@:2}"
}

# USER FOLDER
install_certificate() {
    install -d -o "$1" -g "$1" -m 700 "$2"
    install -o "$1" -g "$1" -m 600 /etc/lab/tls.crt /etc/lab/tls.key "$2"
}

# The package enables and starts a cluster of one member. It runs on with its former settings.
install_etcd-debian() {
    dpkg --install /opt/lab/etcd-server.deb /opt/lab/etcd-client.deb
    install_certificate etcd /etc/etcd
    printf 'ETCD_%s\n' "NAME=$HOSTNAME" \
        LISTEN_CLIENT_URLS=https://0.0.0.0:2379 "ADVERTISE_CLIENT_URLS=https://$FQDN:2379" \
        LISTEN_PEER_URLS=https://0.0.0.0:2380 "INITIAL_ADVERTISE_PEER_URLS=https://$FQDN:2380" \
        "INITIAL_CLUSTER=\"$FOUNDERS\"" INITIAL_CLUSTER_STATE=new \
        {,PEER_}{CERT_FILE=/etc/etcd/tls.crt,KEY_FILE=/etc/etcd/tls.key,TRUSTED_CA_FILE=$CA,CLIENT_CERT_AUTH=true} \
        HEARTBEAT_INTERVAL=250 ELECTION_TIMEOUT=2500 >>/etc/default/etcd
}

# Reads the arguments of etcd from stdin.
write_etcd_unit() {
    cat >/etc/systemd/system/etcd.service <<END
[Unit]
Description=etcd
Wants=network-online.target
After=network-online.target

[Service]
Type=notify
User=etcd
# Keep this the same on all members.
ExecStart=$path $(cat)
Restart=always
RestartSec=5

[Install]
WantedBy=multi-user.target
END
}

install_etcd-flags() {
    add_service_user etcd /var/lib/etcd /var/lib/etcd-log
    install_certificate etcd /etc/etcd/tls
    write_etcd_unit <<END
--name $HOSTNAME \\
  --data-dir /var/lib/etcd \\
  --wal-dir=/var/lib/etcd-log/wal \\
  --listen-client-urls https://0.0.0.0:2379 --advertise-client-urls https://$FQDN:2379 \\
  --listen-peer-urls https://0.0.0.0:2380 --initial-advertise-peer-urls https://$FQDN:2380 \\
  --initial-cluster-token lab \\
  --initial-cluster $FOUNDERS \\
  --initial-cluster-state new \\
  --client-cert-auth --trusted-ca-file=$CA \\
  --cert-file=/etc/etcd/tls/tls.crt --key-file=/etc/etcd/tls/tls.key \\
  --peer-client-cert-auth --peer-trusted-ca-file=$CA \\
  --peer-cert-file=/etc/etcd/tls/tls.crt --peer-key-file=/etc/etcd/tls/tls.key
END
    install -D -m 644 /dev/stdin /etc/systemd/system/etcd.service.d/override.conf <<END
# These hosts share their processors and their disk.
[Service]
Environment=ETCD_HEARTBEAT_INTERVAL=250 "ETCD_ELECTION_TIMEOUT=2500"
END
}

install_etcd-yaml() {
    add_service_user etcd "$disk"
    install_certificate etcd /etc/etcd/tls
    write_etcd_unit <<<'--config-file /etc/etcd/etcd.conf.yml'
    local tls="
  cert-file: /etc/etcd/tls/tls.crt
  key-file: /etc/etcd/tls/tls.key
  trusted-ca-file: $CA
  client-cert-auth: true"
    cat >/etc/etcd/etcd.conf.yml <<END
# The settings of this member.
name: '$HOSTNAME'
data-dir: $disk # a disk of its own
wal-dir:

# These hosts share their processors and their disk.
heartbeat-interval: 250
election-timeout: 2500

listen-client-urls: https://0.0.0.0:2379
advertise-client-urls: https://$FQDN:2379
listen-peer-urls: https://0.0.0.0:2380
initial-advertise-peer-urls: https://$FQDN:2380

# Only the first start reads these.
initial-cluster: $FOUNDERS
initial-cluster-token: 'lab'
initial-cluster-state: 'new' # or 'existing'

client-transport-security:$tls

peer-transport-security:$tls
END
}

# USER CONFIGURATION [ENVIRONMENT_FILE]. Starts, stops and restricts the service as the packages do.
print_bao_unit() {
    cat <<END
[Unit]
Description=$unit
Requires=network-online.target
After=network-online.target
StartLimitIntervalSec=60
StartLimitBurst=3

[Service]
Type=notify
User=$1
Group=$1
${3:+EnvironmentFile=$3}
ExecStart=$path server -config=$2
KillMode=process
KillSignal=SIGINT
TimeoutStopSec=30
Restart=on-failure
RestartSec=5
NoNewPrivileges=yes
PrivateDevices=yes
PrivateTmp=yes
ProtectHome=read-only
ProtectSystem=full

[Install]
WantedBy=multi-user.target
END
}

# TLS_FOLDER
print_bao_listener() {
    cat <<END
api_addr     = "https://$FQDN:8200"
cluster_addr = "https://$FQDN:8201"

# For clients and for the other members.
listener "tcp" {
  address       = "0.0.0.0:8200"
  tls_cert_file = "$1/tls.crt"
  tls_key_file  = "$1/tls.key"
}
END
}

# CONFIGURATION_FOLDER. The packages of OpenBao and Vault differ only in their names.
install_like_bao_package() {
    add_service_user "$unit" "/opt/$unit" "/opt/$unit/data"
    chmod 755 "/opt/$unit" "/opt/$unit/data"
    install_certificate "$unit" "/opt/$unit/tls"
    print_bao_unit "$unit" "$1/$unit.hcl" "$1/$unit.env" >"/usr/lib/systemd/system/$unit.service"
    mkdir "$1"
    touch "$1/$unit.env"
    cat >"$1/$unit.hcl" <<END
$(print_bao_listener "/opt/$unit/tls")

storage "raft" {
  path    = "/opt/$unit/data"
  node_id = "$HOSTNAME"
$(printf '
  retry_join {
    leader_api_addr     = "https://%s.lab.test:8200"
    leader_ca_cert_file = "%s"
  }' h1 $CA h2 $CA h3 $CA)
}
END
    chown -R "$unit:" "$1"
}

install_openbao-shamir() {
    install_like_bao_package /etc/openbao
}

install_vault() {
    install_like_bao_package /etc/vault.d
    echo 'disable_mlock = true' >>/etc/vault.d/vault.hcl
}

install_openbao-auto() {
    add_service_user secrets /var/lib/secrets
    install_certificate secrets /etc/secrets/tls
    print_bao_unit secrets /etc/secrets/conf.d >/etc/systemd/system/secrets.service
    install -d -g secrets -m 750 /etc/secrets/conf.d
    install -g secrets -m 640 /etc/lab/seal.key /etc/secrets/
    print_bao_listener /etc/secrets/tls >/etc/secrets/conf.d/listener.hcl
    cat >/etc/secrets/conf.d/storage.hcl <<END
storage "raft" {
  path = "/var/lib/secrets"
}
END
    cat >/etc/secrets/conf.d/seal.hcl <<END
seal "static" {
  current_key_id = "first"
  current_key    = "file:///etc/secrets/seal.key"
}
END
    echo '{ "log_level": "info" }' >/etc/secrets/conf.d/log.json
}
