# A stand-in for the definition that the Prometheus operator installs. It validates nothing.
kind: CustomResourceDefinition
apiVersion: apiextensions.k8s.io/v1
metadata: {name: servicemonitors.monitoring.coreos.com}
spec:
  group: monitoring.coreos.com
  names: {kind: ServiceMonitor, plural: servicemonitors}
  scope: Namespaced
  versions:
    - name: v1
      served: true
      storage: true
      schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}
