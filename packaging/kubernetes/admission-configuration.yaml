# Start kube-apiserver with --admission-control-config-file=/etc/kubernetes/admission-configuration.yaml.
# If it already has such a file, add this plugin there.
apiVersion: apiserver.config.k8s.io/v1
kind: AdmissionConfiguration
plugins:
  - name: ValidatingAdmissionWebhook
    configuration:
      apiVersion: apiserver.config.k8s.io/v1
      kind: WebhookAdmissionConfiguration
      kubeConfigFile: /etc/kubernetes/admission-kubeconfig.yaml
