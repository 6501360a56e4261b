#!/usr/bin/env bash
# Prints the man page of kvstore or kvctl. The text comes from the program's help, so the two cannot differ.
#
#   make-man-page.sh PROGRAM VERSION
set -euo pipefail
[ $# = 2 ] || { echo "usage: make-man-page.sh PROGRAM VERSION" >&2; exit 2; }
program=$1 version=$2 name=${1##*/}

# Escapes the characters that roff would interpret or replace.
help() { "$program" "$@" | sed -e 's/\\/\\e/g; s/-/\\-/g; s/`/\\(ga/g' -e "s/'/\\\\(aq/g"; }

# The help has headings that end in a colon, terms indented by two spaces, and their texts indented by four.
kvstore_page() {
  printf '%s\n' 'kvstore \- a distributed key-value store with the v3 API of etcd' '.SH DESCRIPTION'
  help --help | awk '
    /^[^ ].*:$/ { sub(/:$/, ""); print ".SH " toupper($0); next }
    /^    /     { sub(/^ +/, ""); print "\\&" $0; next }
    /^  /       { sub(/^ +/, ""); print ".TP\n\\fB" $0 "\\fR"; next }
    NF          { print ".PP\n\\&" $0 }'
  printf '%s\n' '.SH FILES' '.TP' '.I /etc/kvstore/kvstore.env' 'The settings of the systemd service.' \
    '.TP' '.I /var/lib/kvstore' 'The data of the systemd service.' '.SH SEE ALSO' '.BR kvctl (1)'
}

# Prints the lines below the heading $1 of kvctl's help, without their indentation.
section() { awk -v heading="$1:" '/^[A-Z ]+:$/ { inside = $0 == heading; next } inside && NF { sub(/^[ \t]+/, ""); print }'; }

options() { section OPTIONS | awk -F '\t+' '!/^\\-h,/ { print ".TP\n\\fB" $1 "\\fR\n\\&" $2 }'; }

kvctl_page() {
  local command summary words text
  printf '%s\n' 'kvctl \- a command line client for KvStore and etcd' '.SH SYNOPSIS' '.B kvctl' '[options] command [arguments]' '.SH OPTIONS'
  help --help | options
  echo '.SH COMMANDS'
  help --help | section COMMANDS | while IFS=$'\t' read -r command summary; do
    read -ra words <<<"${command//\\/}"
    text=$(help help "${words[@]}" </dev/null)
    printf '.SS %s\n\\fB%s\\fR\n.PP\n\\&%s\n' "$command" "$(section USAGE <<<"$text")" "$summary"
    options <<<"$text"
  done
  printf '%s\n' '.SH ENVIRONMENT' 'Each global option can be set as a variable: \-\-endpoints is KVCTL_ENDPOINTS or ETCDCTL_ENDPOINTS.' \
    '.SH SEE ALSO' '.BR kvstore (1)'
}

printf '.TH %s 1 "" "KvStore %s"\n.nh\n.ad l\n.SH NAME\n' "${name^^}" "$version"
"${name}_page"
