#!/usr/bin/env bash
# Prints the man page of kvstore or kvctl. Commands and flags come from the program's help, so the two cannot differ.
#
#   make-man-page.sh PROGRAM VERSION
set -euo pipefail
[ $# = 2 ] || { echo "usage: make-man-page.sh PROGRAM VERSION" >&2; exit 2; }
program=$1 version=$2 name=${1##*/}
here=$(dirname "${BASH_SOURCE[0]}")
. "$here/target.sh"

# Escapes the characters that roff would interpret or replace.
help() { "${emulator[@]}" "$program" "$@" | sed -e 's/\\/\\e/g; s/-/\\-/g; s/`/\\(ga/g' -e "s/'/\\\\(aq/g"; }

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
    [ -n "$summary" ] || continue # the title of a group
    read -ra words <<<"${command//\\/}"
    text=$(help help "${words[@]}" </dev/null)
    printf '.SS %s\n\\fB%s\\fR\n.PP\n\\&%s\n' "$command" "$(section USAGE <<<"$text")" "$summary"
    options <<<"$text"
  done
  cat <<'END'
.SH TRANSACTIONS
\fBtxn\fR reads three lists from standard input: the conditions, the requests to run if all of them hold, and the requests to run otherwise.
An empty line ends each list, also the last one.
.PP
.RS
.nf
create("job/owner") = "0"

put job/owner "worker 1"
del job/results/ \-\-prefix

get job/owner

.fi
.RE
.PP
It prints SUCCESS or FAILURE, and then the answers. The exit code is 0 in both cases.
.PP
A request is \fBget\fR, \fBput\fR or \fBdel\fR with its usual flags.
A condition is \fITARGET\fR("\fIKEY\fR") \fIOPERATOR\fR "\fIVALUE\fR", with =, !=, < or >. Numbers need the quotes, too. The targets are:
.TP
.B value, val
the value; never holds for a missing key
.TP
.B version, ver
the number of puts since the key was created
.TP
.B create, c
the revision that created the key; 0 for a missing key
.TP
.B mod, m
the revision of the last put
.TP
.B lease
the ID of the key's lease, in hexadecimal; 0 without one
.SH ENVIRONMENT
Each global option can be set as a variable: \-\-endpoints is KVCTL_ENDPOINTS or ETCDCTL_ENDPOINTS.
.PP
\fBwatch\fR and \fBlock\fR set these variables for the program that they run:
.TP
.B ETCD_WATCH_EVENT_TYPE
"PUT" or "DELETE", with the quotes
.TP
.B ETCD_WATCH_KEY, ETCD_WATCH_VALUE
the key and its new value, in quotes and with Go's escapes
.TP
.B ETCD_WATCH_REVISION
the revision in the header of the answer; it can be later than the event's
.TP
.B ETCD_LOCK_KEY
the key that exists while the lock is held
.TP
.B ETCD_LOCK_REV
the revision at which the lock was acquired; later holders have higher ones
.SH SEE ALSO
.BR kvstore (1)
END
}

printf '.TH %s 1 "" "KvStore %s"\n.nh\n.ad l\n.SH NAME\n' "${name^^}" "$version"
"${name}_page"
