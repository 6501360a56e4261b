#!/usr/bin/env bash
# Runs inside each node after `kubeadm init` or `join`, the first node last, and lets them run ordinary pods. Nothing leads out of the nodes.
#
#   pods.sh 4|6    makes a pod network of this IP version. On the first node, also makes the cluster's DNS, and volumes in /var/volumes.
#
# The first node needs coredns in its PATH. All need forwarding switched on, and the same folder at /var/volumes.
set -euo pipefail
export KUBECONFIG=/etc/kubernetes/admin.conf
readonly VOLUMES=20 NODES=3 NUMBER=${HOSTNAME#node}
case $1 in
  4) readonly DNS=10.96.0.10 SUBNET=10.244.N.0/24 ADDRESS=10.0.0.N ;;
  6) readonly DNS=fd00:96::a SUBNET=fd00:244:N::/64 ADDRESS=fd00::N ;;
esac

cat >/etc/cni/net.d/10-pods.conflist <<JSON
{"cniVersion": "0.4.0", "name": "pods",
 "plugins": [{"type": "bridge", "bridge": "pods", "isDefaultGateway": true, "ipam": {"type": "host-local", "subnet": "${SUBNET/N/$NUMBER}"}}]}
JSON
for ((n = 1; n <= NODES; n++)); do [ $n = "$NUMBER" ] || ip route add "${SUBNET/N/$n}" via "${ADDRESS/N/$n}"; done
echo "nameserver $DNS" >/etc/resolv.conf
[ "$NUMBER" = 1 ] || exit 0

# The kubelet gives pods this address. Without kube-proxy it is no Service, but an address of the node.
ip address add "$DNS" dev lo
cat >/etc/Corefile <<TXT
. {
  bind $DNS
  kubernetes cluster.local in-addr.arpa ip6.arpa {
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
kubectl taint node "$HOSTNAME" node-role.kubernetes.io/control-plane- >/dev/null
kubectl wait --for condition=Ready --timeout 5m node --all >/dev/null
