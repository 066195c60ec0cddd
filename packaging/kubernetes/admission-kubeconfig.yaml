# The token that kube-apiserver sends to Quorate. Make its file readable only for the API server.
#
#   sudo quorate token create kubernetes --role maintainer
#
# The token must cover every cluster with members in pods: the eviction of any other member is denied.
apiVersion: v1
kind: Config
users:
  # The host of the webhook's URL, with the port unless that is 443.
  - name: quorate.example.com
    user:
      tokenFile: /etc/kubernetes/pki/quorate.token
