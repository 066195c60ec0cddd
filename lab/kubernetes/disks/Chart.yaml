apiVersion: v2
name: disks
version: 1.0.0
description: Empty volumes for the lab. Each is used once.
