#!/usr/bin/env bash
# Writes the files of a registry and a NuGet feed into the current folder. Both have TLS, and demand a login.
#
#   servers.sh ADDRESS
set -euo pipefail
address=$1

mkdir registry feed
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -noenc -subj /CN=publishing \
  -addext "subjectAltName=IP:$address" -keyout tls.key -out tls.crt
# The registry accepts only hashes of bcrypt. This setting has the lowest cost, and a fixed salt.
perl -le 'print "publisher:", crypt("registry-password", q($2b$04$) . "." x 22)' >htpasswd
cat >registry.yml <<YAML
version: 0.1
storage: {filesystem: {rootdirectory: "$PWD/registry"}}
auth: {htpasswd: {realm: test, path: htpasswd}}
http: {addr: "$address:5000", tls: {certificate: tls.crt, key: tls.key}}
YAML
