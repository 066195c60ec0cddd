apiVersion: v2
name: quorate
description: Admin console for Raft clusters
home: https://unpublished.invalid/quorate
type: application
version: 0.1.0
appVersion: 0.1.0
# The eviction webhook needs matchConditions.
kubeVersion: ">=1.30.0-0"
keywords: [raft, etcd, openbao, vault]
annotations:
  licenses: Apache-2.0
