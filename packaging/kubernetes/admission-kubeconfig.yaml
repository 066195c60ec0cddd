# The token that kube-apiserver sends to Quorate. Make this file readable only for the API server.
#
#   sudo quorate token create kubernetes --role maintainer
#
# The token must cover every cluster with members in pods: a member that it cannot see is evicted at once.
apiVersion: v1
kind: Config
users:
  # The host of the webhook's URL, with the port unless that is 443.
  - name: quorate.example.com
    user:
      token: qt_REPLACE_ME
