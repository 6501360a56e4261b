#!/usr/bin/env bash
# Makes a CA and certificates for a cluster.
#
#   make-certs.sh FOLDER ca                        makes ca.crt and ca.key, if they do not exist
#   make-certs.sh FOLDER member NAME HOST[,HOST…]  makes NAME.crt and NAME.key for a member, as server and as client
#   make-certs.sh FOLDER client NAME               makes NAME.crt and NAME.key for a client; NAME is the common name
#
# Give every member the host localhost: the settings in deploy/ accept only certificates with that name on the peer port.
# Keys are ECDSA P-256. Set KVSTORE_CERT_DAYS to change how long certificates are valid (365 days).
set -euo pipefail

folder=${1:?"usage: make-certs.sh FOLDER ca|member|client ..."}
kind=${2:?"usage: make-certs.sh FOLDER ca|member|client ..."}
days=${KVSTORE_CERT_DAYS:-365}

command -v openssl >/dev/null 2>&1 || { echo "make-certs.sh: openssl is not installed" >&2; exit 1; }
umask 077
mkdir -p "$folder"
cd "$folder"

# genpkey writes PKCS#8, the only form that Java's clients read.
new_key() { openssl genpkey -algorithm EC -pkeyopt ec_paramgen_curve:P-256 -pkeyopt ec_param_enc:named_curve -out "$1" 2>/dev/null; }

# $1 = name, $2 = extended key usage, $3 = subject alternative names ("" for none)
issue() {
  local extensions
  extensions=$(mktemp)
  {
    echo "basicConstraints=critical,CA:FALSE"
    echo "keyUsage=critical,digitalSignature"
    echo "extendedKeyUsage=$2"
    [ -z "$3" ] || echo "subjectAltName=$3"
  } >"$extensions"
  new_key "$1.key"
  openssl req -new -key "$1.key" -subj "/CN=$1" 2>/dev/null |
    openssl x509 -req -CA ca.crt -CAkey ca.key -CAcreateserial -days "$days" -sha256 -extfile "$extensions" -out "$1.crt" 2>/dev/null
  rm -f "$extensions"
}

case "$kind" in
  ca)
    if [ ! -f ca.crt ]; then
      new_key ca.key
      openssl req -x509 -new -key ca.key -days $((days * 10)) -sha256 -subj "/CN=kvstore-ca" \
        -addext "basicConstraints=critical,CA:TRUE" -addext "keyUsage=critical,keyCertSign,cRLSign" -out ca.crt 2>/dev/null
    fi
    ;;
  member)
    name=${3:?"a member needs a name"}
    hosts=${4:?"a member needs its host names and addresses"}
    names=""
    # A certificate has an IPv6 address without its brackets and its zone.
    hosts=${hosts//[][]/}
    for host in ${hosts//,/ }; do
      if [[ "$host" =~ ^[0-9.]+$ || "$host" == *:* ]]; then names+=",IP:${host%%%*}"; else names+=",DNS:$host"; fi
    done
    issue "$name" "serverAuth,clientAuth" "${names#,}"
    ;;
  client)
    issue "${3:?"a client needs a name"}" "clientAuth" ""
    ;;
  *)
    echo "make-certs.sh: unknown kind '$kind'" >&2
    exit 2
    ;;
esac
