# Switches every part of the chart on, for `helm lint` and HelmChartTests. The odd texts must arrive as they are.
size: 5
image: {repository: registry.example/kvstore, tag: "1.10", pullSecrets: ["123"]}
storage: {size: 50Gi, className: "true"}
settings:
  ETCD_QUOTA_BACKEND_BYTES: 8589934592
  ETCD_ENABLE_PPROF: false
  ETCD_AUTO_COMPACTION_RETENTION: 1h
  ETCD_CORS: "a: {{ .Release.Name }} # \"$(NAMESPACE)\"\n---\nkind: Pod"
tls:
  source: cert-manager
  issuer: {name: company, kind: ClusterIssuer}
  extraNames: [store.example]
auth:
  enabled: true
  users:
    "007": {}
    shop: {/shop/: readwrite, "- $(KVCTL_KEY) $$ '\"; é\n#": read}
archive: {url: "s3://bucket/a?region=x&endpoint=https://s3.example", retention: 0, keySecret: key, credentialsSecret: s3, caSecret: s3-ca}
monitoring: {serviceMonitor: true, rules: true, dashboard: true, labels: {release: "null"}}
nodeSelector: {disk: "1"}
tolerations: [{operator: Exists}]
podAnnotations: {note: "a: b"}
priorityClassName: high
serviceAccountName: archive
backup: {schedule: "*/5 * * * *", claimName: "123", keep: 3}
service: {type: NodePort, nodePort: 30379, labels: {tier: front}, annotations: {lb: internal}, externalTrafficPolicy: Local}
networkPolicy: {enabled: true, clients: [{namespaceSelector: {matchLabels: {team: shop}}}]}
spread: {requireZones: true}
jobs: {deadlineSeconds: 2000000, podAnnotations: {sidecar: "false"}}
commonLabels: {team: "1"}
podLabels: {tier: data}
podSecurityContext: {runAsUser: 1000650000}
securityContext: {readOnlyRootFilesystem: false}
extraEnv: [{name: TZ, value: UTC}]
extraEnvFrom: [{configMapRef: {name: more}}]
extraVolumes: [{name: jwt, secret: {secretName: jwt}}]
extraVolumeMounts: [{name: jwt, mountPath: /jwt}]
