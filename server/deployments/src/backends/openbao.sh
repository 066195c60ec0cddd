# shellcheck shell=sh
# OpenBao and Vault.

is_member_data() {
  [ "$1" = raft ] || [ "$1" = vault.db ] || [ "$1" = node-id ]
}

# The file is ignored anywhere but next to raft.db. The node deletes it when it is unsealed.
write_peers_file() {
  if ! has_stage restored; then
    copy_aside
    printf '[{"id":"%s","address":"%s","non_voter":false}]\n' "$MEMBER_ID" "$RAFT_ADDRESS" |
      write_as_owner "$DATA_DIR/raft/peers.json"
    end_stage restored
  fi
}

select_node() {
  require_tools "$PROGRAM"
  [ -z "$CERTIFICATE" ] || as_owner test -r "$CERTIFICATE" || fail "The service's user cannot read $CERTIFICATE. $REMEDY"
  export "${PREFIX}_ADDR=$API_ADDRESS" ${CERTIFICATE:+"${PREFIX}_CACERT=$CERTIFICATE"} \
    ${SERVER_NAME:+"${PREFIX}_TLS_SERVER_NAME=$SERVER_NAME"}
}

# The exit code of a sealed node is 2.
check_api() {
  ! can_connect "$API_HOST" "$API_PORT" || as_owner "$PROGRAM" status >/dev/null || [ $? = 2 ] ||
    fail "Cannot read the status of $API_ADDRESS from its own machine. The cause is above."
}

status_has() {
  as_owner "$PROGRAM" status -format=json 2>/dev/null | grep -q "$1"
}

wait_until() {
  for _ in $(seq 300); do
    ! "$@" >/dev/null 2>&1 || return 0
    sleep 1
  done
  fail "Timeout: $*. Read the log of the service, and run this step again."
}

# An interrupted run has left temporary keys that nobody knows.
clear_interrupted_load() {
  if ! has_stage restored && ! status_has '"initialized": false'; then
    move_aside
    stop_member
    transfer_data "$DATA_DIR" "$(as_owner mktemp -d "$JOB_DIR/interrupted.XXXXXX")" mv
    start_member
  fi
}

# Only a Shamir seal needs force: its temporary keys differ from those of the snapshot. With another seal,
# force would turn a wrong key from an error into a node that stays sealed.
load_snapshot() {
  if ! has_stage restored; then
    wait_until status_has '"initialized": false'
    if [ "$HAS_SHAMIR_SEAL" = true ]; then
      keys=$(as_owner "$PROGRAM" operator init -key-shares=1 -key-threshold=1)
      echo "$keys" | sed -n 's/^Unseal Key 1: //p' | tr -d '\n' | as_owner "$PROGRAM" write sys/unseal key=- >/dev/null
    else
      keys=$(as_owner "$PROGRAM" operator init -recovery-shares=1 -recovery-threshold=1)
    fi
    export "${PREFIX}_TOKEN=$(echo "$keys" | sed -n 's/^Initial Root Token: //p')" "${PREFIX}_CLIENT_TIMEOUT=1h"
    wait_until as_owner "$PROGRAM" operator raft list-peers
    as_owner "$PROGRAM" operator raft snapshot restore -force="$HAS_SHAMIR_SEAL" "$JOB_DIR/snapshot"
    # The response comes before anything is applied.
    if [ -n "$LOADED_STATUS" ]; then wait_until status_has "$LOADED_STATUS"; else sleep 60; fi
    end_stage restored
  fi
  say "The snapshot is loaded."
}

# Without a readable file, the node trusts what the system trusts.
check_leader() {
  as_owner test -r "$LEADER_CA" || LEADER_CA=
  (unset "${PREFIX}_CACERT" && as_owner "$PROGRAM" status -address="$LEADER" ${LEADER_CA:+"-ca-cert=$LEADER_CA"}) >/dev/null ||
    [ $? = 2 ] ||
    fail "This machine cannot reach or verify $LEADER. Add retry_join with leader_ca_cert_file to its settings. $REMEDY"
}

# With retry_join, a node tries every two seconds, and a request at the same time would disturb that.
join_leader() {
  wait_until status_has initialized
  status_has '"initialized": true' || sleep 5
  if ! status_has '"initialized": true'; then
    check_leader
    as_owner "$PROGRAM" write sys/storage/raft/join "leader_api_addr=$LEADER" \
      ${LEADER_CA:+"leader_ca_cert=@$LEADER_CA"} ${SERVER_NAME:+"leader_tls_servername=$SERVER_NAME"} >/dev/null
  fi
  say "The node has reached the cluster, and joins when it is unsealed."
}

# After its last key, a node that joins stays sealed for some seconds.
prompt_for_keys() {
  trap - HUP
  until status_has '"sealed": false'; do
    as_owner "$PROGRAM" operator unseal -migrate="$MIGRATES"
    ! status_has '"progress": 0' || return 0
  done
}
