# Add further flags of all members here, as variables. They count from the next `kubectl rollout restart statefulset/kvstore`.
apiVersion: v1
kind: ConfigMap
metadata:
  name: kvstore-settings
  labels: {app.kubernetes.io/name: kvstore}
data:
  # Leave this empty. members.sh overrides it with the members after the third.
  FURTHER_MEMBERS: ""
  # Keeps clients of the same CA off the peer port: only members' certificates have this name.
  # Remove this line if you set ETCD_PEER_CERT_ALLOWED_CN; a member does not start with both.
  ETCD_PEER_CERT_ALLOWED_HOSTNAME: localhost
