#!/usr/bin/env bash
# volume.sh FOLDER ext4|xfs GIGABYTES MEGABYTES_PER_SECOND IOPS LATENCY_MICROSECONDS
# Mounts a modelled volume at FOLDER, and prints "mounted". The volume lasts until the standard input ends, so a
# benchmark that is killed leaves none behind.
set -eu
PATH=$PATH:/usr/sbin
folder=$1 file_system=$2 work=$(mktemp -d) device='' requests=''

# The unmounts are lazy, because a member may still run. slow-file exits when the kernel has released its file.
finish() {
  set +e
  exec 2>/dev/null
  umount --lazy "$folder"
  # A loop device keeps these settings for its next user.
  [ -z "$requests" ] || { echo "$requests" >"$queue/nr_requests"; echo "$request_kb" >"$queue/max_sectors_kb"; }
  [ -z "$device" ] || losetup --detach "$device"
  umount --lazy "$work/image"
  rm -r "$work"
  wait
}
trap finish EXIT

gcc -O2 -D_FILE_OFFSET_BITS=64 -o "$work/slow-file" "$(dirname "$0")/slow-file.c" -lfuse3 -lpthread
touch "$work/image"
"$work/slow-file" "$work/image" "${@:3}" &
until [ -s "$work/image" ]; do kill -0 $!; sleep .05; done

device=$(losetup --find --show --direct-io=on "$work/image")
queue=/sys/block/${device##*/}/queue
request_kb=$(<"$queue/max_sectors_kb") requests=$(<"$queue/nr_requests")
# A cloud volume counts 256 KiB as one operation, and has a short queue.
echo 256 >"$queue/max_sectors_kb"
echo 64 >"$queue/nr_requests"

# ext4 gets few inodes and writes their tables now, or the kernel would write them during the measurement.
case $file_system in
  ext4) mkfs.ext4 -q -O has_journal -E nodiscard,lazy_itable_init=0 -T largefile "$device" ;;
  xfs) mkfs.xfs -qK "$device" ;;
esac
mkdir -p "$folder"
mount "$device" "$folder"
echo mounted
cat >/dev/null
