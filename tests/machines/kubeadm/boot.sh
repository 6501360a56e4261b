#!/usr/bin/env bash
# Runs inside a new node: starts containerd, loads the images, and keeps a kubelet running once kubeadm has configured one.
#
#   boot.sh ADDRESS
set -euo pipefail
address=$1

ip address add "$address/24" dev eth0
ip link set eth0 up
# kubeadm finds the node's address by the default route. It leads only to the other nodes.
ip route add default dev eth0
echo "$address $HOSTNAME" >>/etc/hosts
: >/etc/resolv.conf

if [ "$(stat --file-system --format %T /sys/fs/cgroup)" = cgroup2fs ]; then
  mount -o remount,bind,rw /sys/fs/cgroup
  # In version 2, a group that has processes of its own cannot hand controllers to the groups of pods. A process may end while it is moved.
  mkdir /sys/fs/cgroup/init
  mapfile -t processes </sys/fs/cgroup/cgroup.procs
  for process in "${processes[@]}"; do echo "$process" >/sys/fs/cgroup/init/cgroup.procs || true; done
  read -ra controllers </sys/fs/cgroup/cgroup.controllers || true
  for controller in "${controllers[@]}"; do echo "+$controller" >/sys/fs/cgroup/cgroup.subtree_control; done
else
  awk '$3 == "cgroup" {print $2}' /proc/mounts | xargs -r -n 1 mount -o remount,bind,rw
fi
mount --make-rshared /
# The kubelet insists on the kernel's log and on three settings of the kernel. It gets files of the node's own, so the machine stays as it is.
mkfifo /dev/kmsg
setsid sleep infinity <>/dev/kmsg >/dev/null 2>&1 &
for setting in vm/overcommit_memory=1 kernel/panic=10 kernel/panic_on_oops=1; do
  file=/run/$(basename "${setting%=*}")
  echo "${setting#*=}" >"$file"
  mount --bind "$file" "/proc/sys/${setting%=*}"
done

mkdir -p /etc/containerd /etc/cni/net.d
cat >/etc/containerd/config.toml <<TOML
version = 2
[plugins."io.containerd.grpc.v1.cri"]
  sandbox_image = "localhost/k8s/pause:3.10.1"
  restrict_oom_score_adj = true
  disable_apparmor = true
[plugins."io.containerd.grpc.v1.cri".cni]
  bin_dir = "/usr/lib/cni"
TOML
setsid containerd </dev/null >/var/log/containerd.log 2>&1 &
until ctr version >/dev/null 2>&1; do
  [ $SECONDS -lt 120 ] || { tail /var/log/containerd.log >&2; exit 1; }
  sleep 0.2
done
for image in /images/*.tar; do ctr -n k8s.io images import "$image" >/dev/null; done

# In systemd's place.
setsid bash -c 'while sleep 1; do [ ! -e /var/lib/kubelet/config.yaml ] || kubelet --config /var/lib/kubelet/config.yaml \
  --kubeconfig /etc/kubernetes/kubelet.conf --bootstrap-kubeconfig /etc/kubernetes/bootstrap-kubelet.conf; done' </dev/null >/var/log/kubelet.log 2>&1 &
