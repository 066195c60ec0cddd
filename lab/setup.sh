#!/bin/bash
# What an administrator does on the hosts. hosts.sh calls one of these functions there.
set -euo pipefail
# shellcheck source=lab/installations.sh
. /opt/lab/installations.sh
# shellcheck source=lab/kubernetes/setup.sh
. /opt/lab/kubernetes/setup.sh

# ROW..., as root.
new_host() {
    for name; do
        select_row "$name"
        if [ "$unit" = kubelet ]; then install_node; else "install_$row"; fi
    done
    systemctl daemon-reload
}

# ROW..., as root: one of the first three hosts.
first_host() {
    new_host "$@"
    if [ -d /var/lib/etcd/default ]; then
        # The cluster that Debian's package has started.
        systemctl stop etcd
        rm -r /var/lib/etcd/default
    fi
    for name; do
        select_row "$name"
        systemctl enable --quiet --now --no-block "$unit"
    done
}

# SECONDS, as root. The members run on for this long after each shutdown has begun.
slow_shutdown() {
    cat >/etc/systemd/system/slow-shutdown.service <<END
[Unit]
After=$(awk 'NF { printf "%s.service ", $3 }' <<<"$INSTALLATIONS")
[Service]
Type=oneshot
RemainAfterExit=yes
ExecStop=/bin/sleep $1
[Install]
WantedBy=multi-user.target
END
    systemctl enable --quiet --now --no-block slow-shutdown
}

# As admin on ops, like the functions below.
configure_ops() {
    sudo install -o admin -g admin -m 600 /etc/lab/tls.crt /etc/lab/tls.key ~
    sudo ln -s /opt/lab/client.py /usr/local/bin/lab-client
    sudo ln -s /opt/lab/programs/{etcdctl,bao,vault} /usr/local/bin/
    sudo install /dev/stdin /usr/local/bin/ansible-playbook <<'END'
#!/bin/sh
PYTHONPATH=/opt/lab/ansible LC_ALL=C.UTF-8 exec python3 /opt/lab/ansible/bin/ansible-playbook "$@"
END
    printf '%s\n' '[members]' 'h[1:3].lab.test ansible_python_interpreter=/usr/bin/python3' >~/inventory

    sudo tee /etc/systemd/system/receiver.service <<END
[Service]
User=admin
ExecStart=/usr/local/bin/lab-client receive
[Install]
WantedBy=multi-user.target
END
    sudo systemctl enable --quiet --now receiver
    sudo install -d -o quorate -g quorate -m 700 /var/backups/quorate
    printf '%s\n' '[Service]' ReadWritePaths=/var/backups/quorate |
        sudo install -D -m 644 /dev/stdin /etc/systemd/system/quorate.service.d/override.conf
    sudo tee -a /etc/quorate/quorate.toml <<END

[[storage]]
name = "backups"
url = "file:///var/backups/quorate"

[[notify]]
name = "on-call"
to = "webhook"
url = "http://127.0.0.1:9000/"
END
    sudo systemctl daemon-reload
    sudo systemctl restart quorate
    token=$(sudo quorate token create admin --role admin | tail -n 1)
    # Bash also reads this file for the commands of ssh.
    cat >~/.bashrc <<END
export QUORATE_URL=http://127.0.0.1:7878/ QUORATE_TOKEN=$token
export ETCDCTL_CACERT=$CA ETCDCTL_CERT=~/tls.crt ETCDCTL_KEY=~/tls.key VAULT_CACERT=$CA
END
}

# DEPLOYMENT ROW, as docs/guides/connect.md and docs/backends/ say.
connect() {
    select_row "$2"
    case $row in
    kubeadm) fetch_etcd_certificates ;;
    pods-*) start_statefulset ;;
    esac
    lab-client initialize "$cluster"
    address=$(lab-client address "$cluster")
    case $row in
    kubeadm) options=(--join-allowed https://10.77.0.0/24:2380) ;;
    pods-*) options=() ;;
    etcd-*) options=(--join-allowed 'https://*.lab.test:2380') ;;
    *) options=(--join-allowed 'https://*.lab.test:8200') ;;
    esac
    [[ $address = http:* ]] || options+=(--ca-file "$CA")
    if [ "$cluster" = etcd ]; then
        sudo install -g quorate -m 640 ~/tls.crt /etc/quorate/etcd-client.pem
        sudo install -g quorate -m 640 ~/tls.key /etc/quorate/etcd-client.key
        options+=(--cert-file /etc/quorate/etcd-client.pem --key-file /etc/quorate/etcd-client.key)
    else
        export VAULT_ADDR=$address
        "$cluster" secrets enable kv
        "$cluster" policy write quorate - <<END
path "sys/storage/raft/configuration"           { capabilities = ["read"] }
path "sys/storage/raft/autopilot/state"         { capabilities = ["read"] }
path "sys/storage/raft/autopilot/configuration" { capabilities = ["read"] }
path "sys/ha-status"                            { capabilities = ["read"] }
path "sys/metrics"                              { capabilities = ["read"] }
path "sys/storage/raft/snapshot"                { capabilities = ["read", "update"] }
path "sys/storage/raft/promote"                 { capabilities = ["update"] }
path "sys/storage/raft/demote"                  { capabilities = ["update"] }
path "sys/storage/raft/remove-peer"             { capabilities = ["update"] }
path "sys/step-down"                            { capabilities = ["update", "sudo"] }
path "identity/entity/name/quorate-lock"        { capabilities = ["create", "read", "update", "delete"] }
END
        "$cluster" token create -policy=quorate -orphan -period=768h -field=token |
            sudo install -g quorate -m 640 /dev/stdin "/etc/quorate/$cluster.token"
        options+=(--token-file "/etc/quorate/$cluster.token")
    fi
    sudo quorate connect "$address" "${options[@]}" --name "$cluster" --write
    # On Kubernetes, the command has written the deployment.
    [ "$1" != none ] && [ "$unit" != kubelet ] || return 0
    {
        printf '\n[clusters.hosts]\ndeployment = "%s"\n' "${1/usual/systemd}"
        [[ $unit =~ ^(etcd|openbao|vault)$ ]] || echo "unit = \"$unit\""
    } | sudo tee -a "/etc/quorate/quorate.d/$cluster.toml"
    sudo quorate reload
}

# Shows the output only after a failure.
log=$(mktemp)
exec 3>&2 >"$log" 2>&1
trap '[ $? = 0 ] || cat "$log" >&3; rm "$log"' EXIT
"$@"
