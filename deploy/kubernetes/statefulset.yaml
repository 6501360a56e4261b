# Made from deploy/helm by make-manifests.sh. Edit your own copy as you like; for the project, change the chart.
# Three members with TLS. docs/reference/manifests.md shows how to make the two secrets, and how to scale, repair and upgrade the cluster.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: kvstore
  labels: {app.kubernetes.io/name: kvstore}
spec:
  serviceName: kvstore-peers
  replicas: 3
  # A new cluster needs a majority to become ready, so start all members at once. Updates still go one by one.
  podManagementPolicy: Parallel
  updateStrategy: {type: RollingUpdate}
  selector:
    matchLabels: {app.kubernetes.io/name: kvstore}
  template:
    metadata:
      labels: {app.kubernetes.io/name: kvstore}
    spec:
      terminationGracePeriodSeconds: 30
      automountServiceAccountToken: false
      # A service named etcd would otherwise add variables that look like flags.
      enableServiceLinks: false
      securityContext:
        fsGroup: 10379
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 10379
        runAsNonRoot: true
        runAsUser: 10379
        seccompProfile:
          type: RuntimeDefault
      topologySpreadConstraints:
        # Each member gets its own node, and waits while that is drained. With Honor, members also share nodes if the others have taints.
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: DoNotSchedule
          nodeTaintsPolicy: Ignore
          labelSelector:
            matchLabels: {app.kubernetes.io/name: kvstore}
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {app.kubernetes.io/name: kvstore}
      containers:
        - name: kvstore
          image: localhost/kvstore:latest
          imagePullPolicy: IfNotPresent
          envFrom:
            - configMapRef: {name: kvstore-settings}
            # members.sh writes this one. It is not among the manifests, so applying them again does not reset it.
            - configMapRef: {name: kvstore-members, optional: true}
          env:
            - name: ETCD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
            # Use a folder below the volume's root, which can contain lost+found.
            - {name: ETCD_DATA_DIR, value: /var/lib/kvstore/data}
            - {name: ETCD_LISTEN_CLIENT_URLS, value: "https://0.0.0.0:2379"}
            - {name: ETCD_LISTEN_PEER_URLS, value: "https://0.0.0.0:2380"}
            - {name: ETCD_LISTEN_METRICS_URLS, value: "http://0.0.0.0:2381"}
            - {name: ETCD_ADVERTISE_CLIENT_URLS, value: "https://$(ETCD_NAME).kvstore-peers.$(NAMESPACE).svc:2379"}
            - {name: ETCD_INITIAL_ADVERTISE_PEER_URLS, value: "https://$(ETCD_NAME).kvstore-peers.$(NAMESPACE).svc:2380"}
            - name: ETCD_INITIAL_CLUSTER
              value: "kvstore-0=https://kvstore-0.kvstore-peers.$(NAMESPACE).svc:2380,kvstore-1=https://kvstore-1.kvstore-peers.$(NAMESPACE).svc:2380,kvstore-2=https://kvstore-2.kvstore-peers.$(NAMESPACE).svc:2380$(FURTHER_MEMBERS)"
            - {name: ETCD_INITIAL_CLUSTER_TOKEN, value: kvstore}
            - {name: ETCD_CERT_FILE, value: /certs/server/tls.crt}
            - {name: ETCD_KEY_FILE, value: /certs/server/tls.key}
            - {name: ETCD_CLIENT_CERT_AUTH, value: "true"}
            - {name: ETCD_TRUSTED_CA_FILE, value: /certs/server/ca.crt}
            - {name: ETCD_PEER_CERT_FILE, value: /certs/server/tls.crt}
            - {name: ETCD_PEER_KEY_FILE, value: /certs/server/tls.key}
            - {name: ETCD_PEER_CLIENT_CERT_AUTH, value: "true"}
            - {name: ETCD_PEER_TRUSTED_CA_FILE, value: /certs/server/ca.crt}
            # The container's memory limit, in bytes. A member also finds it by itself, unless a sandbox hides the cgroup.
            - {name: ETCD_MEMORY_BYTES, valueFrom: {resourceFieldRef: {resource: limits.memory}}}
            - name: ETCD_REPAIR_ADVICE
              value: >-
                On Kubernetes, members.sh repairs lost or wrong data, and runs kvctl for you.
                If the other members serve, `KVSTORE_NAMESPACE=$(NAMESPACE) STATEFULSET=kvstore bash deploy/kubernetes/members.sh rejoin $(ETCD_NAME)` deletes this volume, and replaces the member.
                If a majority is lost, `KVSTORE_NAMESPACE=$(NAMESPACE) STATEFULSET=kvstore bash deploy/kubernetes/members.sh recover` continues with the newest data.
                To keep writes that only this volume has, add $(ETCD_NAME) to that command.
            - {name: KVCTL_ENDPOINTS, value: "https://127.0.0.1:2379"}
            - {name: KVCTL_CACERT, value: /certs/client/ca.crt}
            - {name: KVCTL_CERT, value: /certs/client/tls.crt}
            - {name: KVCTL_KEY, value: /certs/client/tls.key}
          ports:
            - {name: client, containerPort: 2379}
            - {name: peer, containerPort: 2380}
            - {name: metrics, containerPort: 2381}
          # Allow ten minutes to start: a member may have to replay a long log or fetch a snapshot.
          startupProbe:
            httpGet: {path: /livez, port: metrics}
            periodSeconds: 5
            failureThreshold: 120
          # /livez succeeds without a majority, because restarts would not help then.
          livenessProbe:
            httpGet: {path: /livez, port: metrics}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /readyz, port: metrics}
            periodSeconds: 5
            timeoutSeconds: 5
          resources:
            # Three members fit on one small node. For production, request a whole processor and as much memory as the limit.
            limits:
              memory: 4Gi
            requests:
              cpu: 200m
              memory: 256Mi
          # A member reads its memory limit once.
          resizePolicy:
            - {resourceName: memory, restartPolicy: RestartContainer}
            - {resourceName: cpu, restartPolicy: NotRequired}
          securityContext:
            allowPrivilegeEscalation: false
            capabilities:
              drop:
              - ALL
            readOnlyRootFilesystem: true
          volumeMounts:
            - {name: data, mountPath: /var/lib/kvstore}
            - {name: tmp, mountPath: /tmp}
            - {name: server-certs, mountPath: /certs/server, readOnly: true}
            - {name: client-certs, mountPath: /certs/client, readOnly: true}
      volumes:
        - name: tmp
          emptyDir: {}
        - name: server-certs
          secret: {secretName: "kvstore-server", defaultMode: 0440}
        - name: client-certs
          secret: {secretName: "kvstore-client", defaultMode: 0440}
  volumeClaimTemplates:
    # Kubernetes adds the first two fields, and Argo CD would show their absence as a difference.
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests:
            storage: 20Gi
