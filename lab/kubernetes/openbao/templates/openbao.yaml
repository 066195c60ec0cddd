{{- $program := .Values.program }}
{{- $prefix := upper $program }}
{{- $scheme := ternary "https" "http" .Values.automatic }}
{{- $labels := "{app.kubernetes.io/name: openbao, component: server}" }}
kind: ConfigMap
apiVersion: v1
metadata: {name: openbao}
data:
  server.hcl: |
    service_registration "kubernetes" {}
    {{- if eq $program "vault" }}
    disable_mlock = true
    {{- end }}
    {{- if .Values.automatic }}
    listener "tcp" {
      address       = "[::]:8200"
      tls_cert_file = "/openbao/secret/pods.crt"
      tls_key_file  = "/openbao/secret/pods.key"
    }
    seal "static" {
      current_key_id = "first"
      current_key    = "file:///openbao/secret/seal.key"
    }
    storage "raft" {
      path = "/openbao/data"
      {{- range until 3 }}
      retry_join {
        leader_api_addr     = "https://openbao-{{ . }}.openbao-internal:8200"
        leader_ca_cert_file = "/openbao/secret/ca.crt"
      }
      {{- end }}
    }
    {{- else }}
    listener "tcp" {
      address     = "[::]:8200"
      tls_disable = 1
    }
    storage "raft" {
      path = "/openbao/data"
    }
    {{- end }}
---
kind: StatefulSet
apiVersion: apps/v1
metadata: {name: openbao}
spec:
  replicas: {{ .Values.server.ha.replicas }}
  podManagementPolicy: OrderedReady
  updateStrategy: {type: {{ .Values.server.updateStrategyType }}}
  persistentVolumeClaimRetentionPolicy: {{ toJson .Values.server.persistentVolumeClaimRetentionPolicy }}
  serviceName: openbao-internal
  selector: {matchLabels: {{ $labels }}}
  volumeClaimTemplates:
    - kind: PersistentVolumeClaim
      apiVersion: v1
      metadata: {name: data}
      spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 10Gi}}}
  template:
    metadata: {labels: {{ $labels }}}
    spec:
      # Five pods must fit on three nodes.
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm: {topologyKey: kubernetes.io/hostname, labelSelector: {matchLabels: {{ $labels }}}}
      securityContext: {runAsUser: 100, runAsGroup: 1000, fsGroup: 1000, runAsNonRoot: true}
      serviceAccountName: openbao
      terminationGracePeriodSeconds: 10
      volumes:
        - {name: settings, configMap: {name: openbao}}
        - {name: secret, secret: {secretName: openbao}}
        - {name: home, emptyDir: {}}
      containers:
        - name: openbao
          image: lab.test/openbao:{{ .Values.server.image.tag }}
          # A shell is the first process, and the server reads a copy of its settings.
          command: [/bin/sh, -ec]
          args:
            - |
              cat /openbao/settings/server.hcl >/tmp/server.hcl
              docker-entrypoint.sh {{ $program }} server -config=/tmp/server.hcl
          env:
            - {name: HOME, value: /home/openbao}
            - {name: IP, valueFrom: {fieldRef: {fieldPath: status.podIP}}}
            - {name: POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: {{ $prefix }}_K8S_POD_NAME, value: $(POD)}
            - {name: {{ $prefix }}_K8S_NAMESPACE, value: {{ .Release.Namespace }}}
            - {name: {{ $prefix }}_ADDR, value: "{{ $scheme }}://127.0.0.1:8200"}
            - {name: {{ $prefix }}_API_ADDR, value: "{{ $scheme }}://$(IP):8200"}
            - {name: {{ $prefix }}_CLUSTER_ADDR, value: "https://$(POD).openbao-internal:8201"}
            {{- if .Values.automatic }}
            - {name: {{ $prefix }}_RAFT_NODE_ID, value: $(POD)}
            {{- end }}
          volumeMounts:
            - {name: data, mountPath: /openbao/data}
            - {name: settings, mountPath: /openbao/settings}
            - {name: secret, mountPath: /openbao/secret}
            - {name: home, mountPath: /home/openbao}
          # A sealed or empty pod is not ready.
          readinessProbe:
            exec: {command: [{{ $program }}, status, -tls-skip-verify]}
            initialDelaySeconds: 5
            periodSeconds: 5
            timeoutSeconds: 3
            failureThreshold: 2
          lifecycle:
            preStop:
              exec: {command: [sh, -c, "sleep 5; killall {{ $program }}"]}
---
kind: PodDisruptionBudget
apiVersion: policy/v1
metadata: {name: openbao}
spec: {maxUnavailable: 1, selector: {matchLabels: {{ $labels }}}}
{{- range list "openbao" "openbao-internal" "openbao-active" }}
---
kind: Service
apiVersion: v1
metadata: {name: {{ . }}}
spec:
  {{- if eq . "openbao-internal" }}
  clusterIP: None
  {{- end }}
  publishNotReadyAddresses: true
  ports: [{name: api, port: 8200}, {name: raft, port: 8201}]
  selector: {{ ternary `{openbao-active: "true"}` $labels (eq . "openbao-active") }}
{{- end }}
---
kind: ServiceAccount
apiVersion: v1
metadata: {name: openbao}
---
# Each server labels its pod.
kind: Role
apiVersion: rbac.authorization.k8s.io/v1
metadata: {name: openbao}
rules: [{apiGroups: [""], resources: [pods], verbs: [get, update, patch]}]
{{- range $kind, $role := dict "Role" "openbao" "ClusterRole" "system:auth-delegator" }}
---
kind: {{ $kind }}Binding
apiVersion: rbac.authorization.k8s.io/v1
metadata: {name: {{ $.Release.Namespace }}}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: {{ $kind }}, name: "{{ $role }}"}
subjects: [{kind: ServiceAccount, name: openbao, namespace: {{ $.Release.Namespace }}}]
{{- end }}
