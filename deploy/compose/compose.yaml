# Three members with TLS on one machine, to try things out. Make the certificates first, then start, from the root of the checkout:
#
#   certs=deploy/certs/make-certs.sh
#   $certs deploy/compose/certs ca
#   for m in member1 member2 member3; do $certs deploy/compose/certs member $m $m,localhost,127.0.0.1; done
#   $certs deploy/compose/certs client client
#   sudo chown -R 10379:10379 deploy/compose/certs
#   docker compose -f deploy/compose/compose.yaml up
#
# Compose uses the image of a release if you have loaded it (docs/start/install.md), and builds one otherwise.
# For production, run each member on its own machine.
name: kvstore

x-member: &member
  image: localhost/kvstore:latest
  build:
    context: ../..
    dockerfile: deploy/docker/Dockerfile
  restart: unless-stopped
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  tmpfs: [/tmp]
  stop_grace_period: 15s

x-environment: &environment
  ETCD_LISTEN_CLIENT_URLS: https://0.0.0.0:2379
  ETCD_LISTEN_PEER_URLS: https://0.0.0.0:2380
  ETCD_INITIAL_CLUSTER: member1=https://member1:2380,member2=https://member2:2380,member3=https://member3:2380
  ETCD_INITIAL_CLUSTER_TOKEN: compose
  ETCD_AUTO_COMPACTION_RETENTION: 1h
  ETCD_CLIENT_CERT_AUTH: "true"
  ETCD_TRUSTED_CA_FILE: /certs/ca.crt
  ETCD_PEER_CLIENT_CERT_AUTH: "true"
  ETCD_PEER_TRUSTED_CA_FILE: /certs/ca.crt
  # Keeps clients of the same CA off the peer port: only members' certificates have this name.
  ETCD_PEER_CERT_ALLOWED_HOSTNAME: localhost
  KVCTL_ENDPOINTS: https://127.0.0.1:2379
  KVCTL_CACERT: /certs/ca.crt
  KVCTL_CERT: /certs/client.crt
  KVCTL_KEY: /certs/client.key

services:
  member1:
    <<: *member
    hostname: member1
    ports: ["2379:2379"]
    environment:
      <<: *environment
      ETCD_NAME: member1
      ETCD_ADVERTISE_CLIENT_URLS: https://member1:2379
      ETCD_INITIAL_ADVERTISE_PEER_URLS: https://member1:2380
      ETCD_CERT_FILE: /certs/member1.crt
      ETCD_KEY_FILE: /certs/member1.key
      ETCD_PEER_CERT_FILE: /certs/member1.crt
      ETCD_PEER_KEY_FILE: /certs/member1.key
    volumes: ["./certs:/certs:ro", "member1:/var/lib/kvstore"]
  member2:
    <<: *member
    hostname: member2
    ports: ["2389:2379"]
    environment:
      <<: *environment
      ETCD_NAME: member2
      ETCD_ADVERTISE_CLIENT_URLS: https://member2:2379
      ETCD_INITIAL_ADVERTISE_PEER_URLS: https://member2:2380
      ETCD_CERT_FILE: /certs/member2.crt
      ETCD_KEY_FILE: /certs/member2.key
      ETCD_PEER_CERT_FILE: /certs/member2.crt
      ETCD_PEER_KEY_FILE: /certs/member2.key
    volumes: ["./certs:/certs:ro", "member2:/var/lib/kvstore"]
  member3:
    <<: *member
    hostname: member3
    ports: ["2399:2379"]
    environment:
      <<: *environment
      ETCD_NAME: member3
      ETCD_ADVERTISE_CLIENT_URLS: https://member3:2379
      ETCD_INITIAL_ADVERTISE_PEER_URLS: https://member3:2380
      ETCD_CERT_FILE: /certs/member3.crt
      ETCD_KEY_FILE: /certs/member3.key
      ETCD_PEER_CERT_FILE: /certs/member3.crt
      ETCD_PEER_KEY_FILE: /certs/member3.key
    volumes: ["./certs:/certs:ro", "member3:/var/lib/kvstore"]

volumes:
  member1:
  member2:
  member3:
