#!/bin/sh
# Installs, upgrades and purges Quorate with the documented commands. `cargo xtask package --test` runs
# this as root in a new Debian system that has booted systemd and has etcd.
set -eu
cd "$(dirname "$0")"
url=http://127.0.0.1:7878
is_signed_in() {
    test "$(curl --silent --output /dev/null --write-out '%{http_code}' --cookie cookies "$url/")" = 200
}

# The previous version: the same program with a lower version number.
dpkg-deb --raw-extract quorate.deb previous
sed -i 's/^Version: .*/&~previous/' previous/DEBIAN/control
dpkg-deb --build -Zgzip -z1 previous

# From nothing to the first sign-in.
started=$(date +%s)
apt-get install --yes ./previous.deb
link=$(quorate user add admin --role admin | tail -n 1)
curl --fail --silent --show-error "$link" | grep '<button' >/dev/null
curl --fail --silent --show-error --cookie-jar cookies --data '' --header 'Sec-Fetch-Site: same-origin' "$link"
is_signed_in
seconds=$(($(date +%s) - started))
test "$seconds" -lt 60

# `man` finds the pages, and bash completes commands.
man quorate-ctl | grep 'maintenance' >/dev/null
man quorate-ctl-promote | grep 'Reason for the audit log'
bash -c '. /usr/share/bash-completion/completions/quorate
COMP_WORDS=(quorate ctl prom) COMP_CWORD=2
_quorate quorate prom ctl
test "${COMPREPLY[*]}" = promote'

# Only the service's user has access to its files, also to those that root's commands created.
test -z "$(find /var/lib/quorate ! -user quorate)"
test "$(stat --format %U:%G:%a /var/lib/quorate)" = quorate:quorate:700
test "$(stat --format %U:%G:%a /etc/quorate)" = root:quorate:750
test "$(stat --format %U:%G:%a /etc/quorate/quorate.toml)" = root:quorate:640

# The restrictions of the unit allow connections to clusters. This is not the service of etcd's package,
# because not every machine allows the limits that it sets.
systemctl stop etcd
etcd --data-dir etcd >/dev/null 2>&1 &
echo '127.0.0.1 localhost' >/etc/hosts
cat >>/etc/quorate/quorate.toml <<'END'
[[clusters]]
name = "keys"
kind = "etcd"
seeds = ["http://localhost:2379"]
END
timeout 30 sh -c 'until quorate check; do sleep 1; done'
systemctl reload quorate
QUORATE_URL=$url
QUORATE_TOKEN=$(quorate token create test | tail -n 1)
export QUORATE_URL QUORATE_TOKEN
timeout 30 sh -c 'until quorate ctl show keys --json | grep "\"participating\": 1"; do sleep 1; done'

# The restrictions of its unit allow a restore test, with the commands that the issues about restore tests print.
operator=$(quorate token create restore-tests --role operator | tail -n 1)
QUORATE_TOKEN=$operator quorate ctl snapshot keys --reason test --yes --wait
install -d -m 700 /etc/quorate/restore-tests/keys
printf 'OPTIONS=--program etcd\nQUORATE_TOKEN=%s\n' "$operator" >/etc/quorate/restore-tests/keys/environment
systemctl start quorate-restore-test@keys.service || { journalctl -u quorate-restore-test@keys.service && exit 1; }
systemctl enable --now quorate-restore-test@keys.timer
quorate snapshot list keys | grep ' loads '

# `quorate check` finds files that only root can read.
cp --preserve /etc/quorate/quorate.toml valid.toml
install --mode 600 /dev/null /etc/quorate/ca.pem
echo 'ca_file = "/etc/quorate/ca.pem"' >>/etc/quorate/quorate.toml
quorate check 2>&1 | grep 'Permission denied'
cp --preserve valid.toml /etc/quorate/quorate.toml

# The upgrade keeps the configuration, accounts and sessions.
apt-get install --yes ./quorate.deb
systemctl is-enabled quorate
systemctl is-active quorate
quorate ctl show keys
is_signed_in

# An invalid configuration is an error, not an endless restart.
echo 'nonsense = 1' >>/etc/quorate/quorate.toml
systemctl reload quorate && exit 1
quorate ctl show keys
systemctl restart quorate && exit 1
test "$(systemctl show --property SubState --value quorate)" = failed
cp --preserve valid.toml /etc/quorate/quorate.toml
systemctl restart quorate

# Removing keeps the configuration, purging keeps the audit log.
apt-get remove --yes quorate
systemctl is-active quorate && exit 1
systemctl is-active quorate-restore-test@keys.timer && exit 1
test -e /etc/quorate/quorate.toml
apt-get purge --yes quorate
test ! -e /etc/quorate
test -s /var/lib/quorate/quorate-audit.db

echo "installed and signed in after $seconds seconds"
