# Made from deploy/helm by make-manifests.sh. Edit your own copy as you like; for the project, change the chart.
# Gives each member a name (kvstore-0.kvstore-peers…), also before it is ready, because members must find each other to become ready.
apiVersion: v1
kind: Service
metadata:
  name: kvstore-peers
  labels: {app.kubernetes.io/name: kvstore}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app.kubernetes.io/name: kvstore}
  ports:
    - {name: client, port: 2379}
    - {name: peer, port: 2380}
    - {name: metrics, port: 2381}
---
# For clients: leads to any member that is ready.
apiVersion: v1
kind: Service
metadata:
  name: kvstore
  labels: {app.kubernetes.io/name: kvstore}
spec:
  selector: {app.kubernetes.io/name: kvstore}
  ports:
    - {name: client, port: 2379}
