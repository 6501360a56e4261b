# Made from deploy/helm by make-manifests.sh. Edit your own copy as you like; for the project, change the chart.
# A majority of the members must stay up, so Kubernetes may stop only one at a time.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: kvstore
  labels: {app.kubernetes.io/name: kvstore}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app.kubernetes.io/name: kvstore}
