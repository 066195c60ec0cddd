# Makes `kubectl drain` wait until the member in a pod may stop. Quorate allows the eviction of all other pods.
# First give the API server its token (admission-configuration.yaml), and set the URL and the namespaces below.
# Then: kubectl apply -f eviction-webhook.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingWebhookConfiguration
metadata:
  name: quorate
webhooks:
  - name: eviction.quorate.example.com
    clientConfig:
      url: https://quorate.example.com/api/v1/kubernetes/eviction
      # With a private certificate authority, add its certificate as caBundle (PEM, in base64).
    rules:
      - apiGroups: [""]
        apiVersions: [v1]
        operations: [CREATE]
        resources: [pods/eviction]
        scope: Namespaced
    # While Quorate is down, every eviction that this webhook covers fails. List only the namespaces of members.
    namespaceSelector:
      matchExpressions:
        - {key: kubernetes.io/metadata.name, operator: In, values: [openbao]}
    failurePolicy: Fail
    admissionReviewVersions: [v1]
    # An allowed eviction starts a maintenance.
    sideEffects: NoneOnDryRun
    timeoutSeconds: 10
