#!/usr/bin/env bash
# Runs inside a single node after `kubeadm init`, and lets it run ordinary pods: a pod network, the cluster's DNS, and volumes.
# The node needs coredns in its PATH, and the sysctl net.ipv4.ip_forward=1. Nothing leads out of it.
set -euo pipefail
export KUBECONFIG=/etc/kubernetes/admin.conf
readonly DNS=10.96.0.10 VOLUMES=12

cat >/etc/cni/net.d/10-pods.conflist <<'JSON'
{"cniVersion": "0.4.0", "name": "pods",
 "plugins": [{"type": "bridge", "bridge": "pods", "isDefaultGateway": true, "ipam": {"type": "host-local", "subnet": "10.244.0.0/24"}}]}
JSON

# The kubelet gives pods this address. Without kube-proxy it is no Service, but an address of the node.
ip address add $DNS/32 dev lo
cat >/etc/Corefile <<TXT
. {
  bind $DNS
  kubernetes cluster.local in-addr.arpa {
    kubeconfig $KUBECONFIG
  }
}
TXT
setsid coredns -conf /etc/Corefile </dev/null >/var/log/coredns.log 2>&1 &

for ((n = 0; n < VOLUMES; n++)); do
  mkdir -p /var/volumes/$n
  cat <<YAML
---
apiVersion: v1
kind: PersistentVolume
metadata: {name: volume-$n}
spec:
  capacity: {storage: 20Gi}
  accessModes: [ReadWriteOnce]
  local: {path: /var/volumes/$n}
  nodeAffinity: {required: {nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/hostname, operator: Exists}]}]}}
YAML
done | kubectl create -f - >/dev/null
kubectl taint node --all node-role.kubernetes.io/control-plane- >/dev/null
kubectl wait --for condition=Ready --timeout 5m node --all >/dev/null
