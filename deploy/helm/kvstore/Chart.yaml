apiVersion: v2
name: kvstore
description: A distributed key-value store that speaks etcd's v3 API
type: application
keywords: [etcd, key-value, raft]
kubeVersion: ">=1.27.0-0"
annotations:
  # The part of the default image that global.imageRegistry replaces. deploy/package/push-release.sh sets it.
  defaultRegistry: localhost
# `./build.sh package` sets both to the version of the release.
version: 0.0.0
appVersion: latest
