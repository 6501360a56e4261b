# Made from deploy/helm by make-manifests.sh. Edit your own copy as you like; for the project, change the chart.
# Add further flags of all members here, as variables. They count from the next `kubectl rollout restart statefulset/kvstore`.
apiVersion: v1
kind: ConfigMap
metadata:
  name: kvstore-settings
  labels: {app.kubernetes.io/name: kvstore}
data:
  # Leave this as it is. The ConfigMap kvstore-members overrides it.
  FURTHER_MEMBERS: ""
  # Keeps clients of the same CA off the peer port: only members' certificates have this name.
  # Remove this line if you set ETCD_PEER_CERT_ALLOWED_CN; a member does not start with both.
  ETCD_PEER_CERT_ALLOWED_HOSTNAME: localhost
