kind: StorageClass
apiVersion: storage.k8s.io/v1
metadata:
  name: disk
  annotations: {storageclass.kubernetes.io/is-default-class: "true"}
provisioner: kubernetes.io/no-provisioner
{{- range untilStep 1 31 1 }}
---
kind: PersistentVolume
apiVersion: v1
metadata: {name: disk-{{ . }}}
spec:
  accessModes: [ReadWriteOnce]
  capacity: {storage: 20Gi}
  storageClassName: disk
  local: {path: /mnt/{{ . }}}
  nodeAffinity:
    required:
      nodeSelectorTerms:
        - matchExpressions: [{key: kubernetes.io/hostname, operator: Exists}]
{{- end }}
