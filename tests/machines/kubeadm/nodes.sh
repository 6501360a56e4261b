#!/usr/bin/env bash
# Real nodes of Kubernetes (containerd, kubelet, kubeadm) in podman containers, without a registry. Run it as root, after ../prepare.sh.
#
#   nodes.sh prepare                      makes the image of a node, and those of the control plane and of etcd, from the programs in .cache
#   nodes.sh start NAME N HUB [OPTION...] starts the container NAME as node N, at 10.0.0.N; the options are those of `podman run`
#
# The network is the bridge "room" inside the container HUB, which may be NAME itself. It has no route to the host. There is no pod
# network and no DNS, so nodes stay NotReady. To end a node: podman rm --force --volumes NAME
set -euo pipefail
here=$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")
cache=$(readlink -f "$here/../../../.cache")
programs=$cache/kubernetes/bin
etcd=${KVSTORE_ETCD_DIR:-$cache/etcd/usr/bin}/etcd
images=$cache/node-images
readonly NODE=localhost/kvstore-node:bookworm

# $1 = a tag, $2 = a program. Every node loads the image at its start.
save_image() {
  "$here/../image.sh" "$1" "$2"
  podman save --quiet --output "$images.new/${2##*/}.tar" "$1"
  podman rmi "$1" >/dev/null
}

prepare() {
  local version etcd_version recipe program
  version=$("$programs/kubeadm" version -o short)
  etcd_version=$("$etcd" --version | sed -n 's/^etcd Version: //p')
  recipe=$(cat "$here"/{Containerfile,nodes.sh,pause.c,../image.sh} - <<<"$version $etcd_version" | sha256sum | cut -c1-16)
  [ ! -e "$images/$recipe" ] || ! podman image exists "$NODE" || return 0

  echo "nodes.sh: making $NODE, and the images of Kubernetes $version" >&2
  rm -rf "$images" "$images.new"
  mkdir "$images.new"
  buildah build --quiet --layers --pull-never --isolation chroot --network host --build-arg BASE=localhost/kvstore-base:bookworm \
    -t "$NODE" "$here" >"$images.new/log" 2>&1 || { tail -30 "$images.new/log" >&2; exit 1; }
  gcc -static -o "$images.new/pause" "$here/pause.c"
  save_image localhost/k8s/pause:3.10.1 "$images.new/pause"
  for program in kube-{apiserver,controller-manager,scheduler}; do save_image "localhost/k8s/$program:$version" "$programs/$program"; done
  save_image "localhost/k8s/etcd:$etcd_version-0" "$etcd"
  touch "$images.new/$recipe"
  mv "$images.new" "$images"
}

process_of() { podman inspect --format '{{.State.Pid}}' "$1"; }

start() {
  local name=$1 number=$2 hub=$3 program options=() in_hub
  shift 3
  for program in kubelet kubeadm kubectl; do options+=(--volume "$programs/$program:/usr/local/bin/$program:ro"); done
  # The timeout removes the nodes of a test run that was killed.
  podman --runtime runc run --detach --rm --pull never --timeout 3600 --name "$name" --hostname "node$number" --network none \
    --cap-add all --cgroupns private --pids-limit 0 --security-opt seccomp=unconfined --security-opt apparmor=unconfined \
    --ulimit nofile=4096:4096 --ulimit nproc=4096:4096 --tmpfs /run --volume /var/lib/containerd --volume "$images:/images:ro" \
    --volume "$here/boot.sh:/boot.sh:ro" "${options[@]}" "$@" "$NODE" >/dev/null
  in_hub=(nsenter --net --target "$(process_of "$hub")")
  [ "$hub" != "$name" ] || "${in_hub[@]}" ip link add room up type bridge
  "${in_hub[@]}" ip link add "node$number" up master room type veth peer name eth0 netns "$(process_of "$name")"
  podman --runtime runc exec "$name" /boot.sh "10.0.0.$number"
}

case ${1:-} in
  prepare | start) "$@" ;;
  *) sed -n '2,/^set/s/^# \?//p' "$0" >&2; exit 2 ;;
esac
