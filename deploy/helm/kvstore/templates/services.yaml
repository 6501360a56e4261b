{{- $name := include "kvstore.name" . -}}
# Gives each member a name ({{ $name }}-0.{{ $name }}-peers…), also before it is ready, because members must find each other to become ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-peers
  labels: {{ include "kvstore.labels" . }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{ include "kvstore.selector" . }}
  ports:
    - {name: client, port: 2379}
    - {name: peer, port: 2380}
    - {name: metrics, port: 2381}
---
# For clients: leads to any member that is ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  labels: {{ include "kvstore.labels" . }}
spec:
  selector: {{ include "kvstore.selector" . }}
  ports:
    - {name: client, port: 2379}
