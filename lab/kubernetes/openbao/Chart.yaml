apiVersion: v2
name: openbao
version: 1.0.0
description: A stand-in for the charts of OpenBao and Vault in Raft mode. Never adjust it to suit Quorate.
