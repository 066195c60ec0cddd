# Start kube-apiserver with --admission-control-config-file=/etc/kubernetes/pki/admission-configuration.yaml.
# Its pod must mount that folder, or it does not start. kubeadm mounts /etc/kubernetes/pki, but not /etc/kubernetes.
# If it already has such a file, add this plugin there.
apiVersion: apiserver.config.k8s.io/v1
kind: AdmissionConfiguration
plugins:
  - name: ValidatingAdmissionWebhook
    configuration:
      apiVersion: apiserver.config.k8s.io/v1
      kind: WebhookAdmissionConfiguration
      kubeConfigFile: /etc/kubernetes/pki/admission-kubeconfig.yaml
