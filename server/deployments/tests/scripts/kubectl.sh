#!/bin/sh
# A stand-in for kubectl. The variables STAGED_… describe the StatefulSet, and all pods share the folder `data`.
# It fails at the first change, so a script ends either with a refusal or with "changed".
case $* in
*"config view"*) printf staging ;;
*"get statefulset"*.spec.replicas*) printf %s "${STAGED_REPLICAS:-3}|${STAGED_FORMER:-}|Retain||data|bao|${STAGED_UID:-uid-1}" ;;
*"get statefulset"*.metadata.uid*) printf %s "${STAGED_UID:-uid-1}" ;;
*"get statefulset"*mountPath*) printf %s "$PWD/data" ;;
*"get statefulset"*quorate-stopped-by*) printf %s "${STAGED_STOPPED_BY:-}" ;;
*"get statefulset"* | *can-i* | *"delete pod --selector"*) ;;
*"get pod "*metadata.uid*) printf %s "${STAGED_POD:-pod-1||node-1|container-1|2026-01-01T00:00:00Z||}" ;;
*"get pod "*'"Ready"'*) printf %s "${STAGED_READY:-True}" ;;
*"get pod "*message*) printf '0/3 nodes are available' ;;
*"get pvc"*creationTimestamp*) printf %s "${STAGED_CLAIMED_AT:-2020-01-01T00:00:00Z}" ;;
*"get pvc"*)
  # A claim that is being deleted has gone at the next look.
  [ ! -e claim-has-gone ] || exit 0
  printf %s "${STAGED_CLAIM:-Bound}"
  case ${STAGED_CLAIM:-} in *Z) touch claim-has-gone ;; esac
  ;;
*--local* | *--dry-run=server*) cat >/dev/null ;;
*"exec --stdin"*)
  while [ "$1" != -- ]; do shift; done
  shift
  exec "$@"
  ;;
*) echo "changed: $*" >&2 && exit 1 ;;
esac
