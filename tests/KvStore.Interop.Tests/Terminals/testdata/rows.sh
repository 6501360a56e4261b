#!/bin/bash
# Exercises a tool on a terminal, in pipes, at signals and with closed outputs. TerminalTests runs this once with etcdctl and once with kvctl, each at a
# server of its own that begins empty, and compares what each row prints. ETCDCTL_ENDPOINTS says where the server is.
#
# usage: rows.sh TOOL FOLDER
T=$1; cd "$2" || exit 2; exec 2>&1
export ETCDCTL_API=3 LC_ALL=C

row() { printf '\n=== %s\n' "$1"; }

# Prints how the command before it ended.
code() { echo "code $?"; }

hex() { xxd -p | tr -d '\n'; echo; }

# The tool on a terminal of its own. A script in the background ignores interrupts, and so would what it starts.
tty() { printf -v words '%q ' "$@"; timeout 30 script -qefc "exec env --default-signal=INT $T $words" /dev/null </dev/null; }

# Waits until the process whose id is in the file `pid` reads its standard input (by the number of the system call, of x64 or arm64).
until_reading() {
  for _ in $(seq 2000); do
    [ -s pid ] && grep -qsE '^(0|63) 0x0 ' /proc/"$(<pid)"/task/*/syscall && return
    sleep 0.01
  done
  echo "it never read"
}

until_printed() {
  for _ in $(seq 2000); do grep -q "$1" printed && return; sleep 0.01; done
  echo "it never printed $1"
}

# Prints how a job ends, killed where it does not.
end_of() {
  timeout 20 tail -s 0.02 --pid="$(<pid)" -f /dev/null || { echo "it goes on"; kill -9 "$(<pid)"; }
  wait "$1" 2>/dev/null; code
}

# The tool on a terminal where somebody types once it reads; then what was on the screen.
typed() {
  local keys=$1; shift
  rm -f keyboard pid; mkfifo keyboard
  printf -v words '%q ' "$@"
  script -qefc "echo \$\$ >pid; exec env --default-signal=INT $T $words" /dev/null <keyboard >screen &
  exec 7>keyboard
  until_reading
  printf %b "$keys" >&7
  end_of $!
  exec 7>&-
  cat screen
}

# The tool with an input that does not end: sends it a signal once it reads, or once it has printed something.
signalled() {
  local signal=$1 until=$2; shift 2
  rm -f input pid; mkfifo input; exec 7<>input; : >printed
  sh -c 'echo $$ >pid; exec env --default-signal=INT "$@" <input' - "$T" "$@" >printed &
  if [ "$until" = reading ]; then until_reading; else until_printed "$until"; fi
  kill -"$signal" "$(<pid)"
  end_of $!
  exec 7>&-
}

"$T" put a 1 >/dev/null; "$T" put b 2 >/dev/null

row 'terminal: get'
tty get a | hex

row 'terminal: put'
tty put a 1 | hex

row 'terminal: an error'
tty get a --order up | hex

row 'terminal: an interrupt ends txn while it reads'
typed '\003' txn

row 'terminal: an interrupt ends an interactive txn'
typed '\003' txn -i

row 'terminal: an interrupt ends put while it reads the value'
typed '\003' put k

row 'terminal: an interrupt ends an interactive watch'
typed '\003' watch -i

row 'terminal: a transaction that is typed'
# The terminal shows what is typed between what is printed, or after it.
typed 'value("a") = "1"\n\nput c voil\0303\0240\n\n\n' txn -i | grep -av -e '^.$' -e '^value' -e '^put c'

row 'terminal: a value that is typed'
typed 'value\n\004' put typed; "$T" get typed

row 'terminal: a password is not shown'
typed 'secret\nsecret\n' user add typed | grep -v '^.$'; "$T" user list

row 'terminal: passwords that differ'
typed 'secret\nother\n' user add typed2 | grep -v '^.$'

row 'signals: txn that reads'
signalled INT reading txn; signalled TERM reading txn

row 'signals: put that reads'
signalled INT reading put k; signalled TERM reading put k

row 'signals: watch -i'
signalled INT reading watch -i; signalled TERM reading watch -i

row 'signals: watch'
signalled INT PUT watch a --rev 1; signalled TERM PUT watch a --rev 1

row 'signals: lock gives back what it held'
signalled TERM mine lock mine; "$T" get --prefix mine

row 'closed: the reader of a get ends first'
head -c 300000 /dev/zero | tr '\0' x | "$T" put large
"$T" get large --print-value-only | head -c 3; echo " ${PIPESTATUS[0]}"

row 'closed: the reader of a watch ends first'
# etcdctl notices it at the next event.
rm -f ended; { "$T" watch a --rev 1; code >ended; } | head -1 &
until [ -s ended ]; do "$T" put a 1 >/dev/null; done; wait $!; cat ended

row 'closed: standard output'
"$T" put closed 1 >&-; code; "$T" get closed >&-; code; "$T" get closed

row 'closed: standard error'
"$T" get 2>&-; code; "$T" get closed 2>&-; code

row 'closed: standard input'
"$T" put closed <&-; code; "$T" txn <&-; code

row 'closed: all three'
"$T" put closed 3 <&- >&- 2>&-; code; "$T" get closed

row 'bytes: values from standard input'
for v in efbbbf7b7d fffe0102 feff0041 0000feff01 0d0a0d a0 c3 00; do xxd -r -p <<<$v | "$T" put bytes; "$T" get bytes --print-value-only | hex; done

row 'bytes: arguments'
"$T" put bytes/$'caf\xe9' $'\xa0one\x85'; "$T" put bytes/$'caf\xe8' $'\xef\xbb\xbftwo'; "$T" get --prefix bytes/ | hex
"$T" del bytes/$'caf\xe9' --prev-kv | hex; "$T" get bytes/$'caf\xe8' -w fields | grep -a Key

row 'bytes: a transaction'
printf '\n%s\n%s\n%s\n\n\n' $'put txn/1 voil\xc3\xa0' $'put txn/2 "a\rb"' $'put txn/\xe9 \x85x\xa0' | "$T" txn; "$T" get --prefix txn/ | hex
printf '\xef\xbb\xbf\n\n\n' | "$T" txn; code

row 'bytes: the end of lines as Windows writes them'
printf 'value("a") = "1"\r\n\r\nput crlf x\r\n\r\n\r\n' | "$T" txn; "$T" get crlf | hex

row 'bytes: variables'
export ETCDCTL_WATCH_KEY=$'bytes/caf\xe8'; signalled TERM PUT watch --rev 1; unset ETCDCTL_WATCH_KEY; hex <printed

row 'bytes: programs that are started'
"$T" lock $'l1\xe9' -- sh -c 'printf %s "$ETCD_LOCK_KEY$1" | sed "s,/[0-9a-f]*,," | xxd -p' - $'\xe8'; code
# Each with a lock of its own: etcdctl leaves one whose program failed to its lease.
"$T" lock l2 -- sh -c 'exit 7'; code
"$T" lock l3 -- bash -c 'yes | head -1; exit $((${PIPESTATUS[0]} - 141))'; code
"$T" lock l4 no-such-program; code
echo text >file; "$T" lock l5 ./file; code; chmod +x file; "$T" lock l6 ./file; code

row 'flags before the command'
"$T" --limit 1 get --prefix ''; code; "$T" --print-value-only=true get a; "$T" -w fields --rev 2 get a --keys-only=true | grep Key
"$T" --no-such-flag 1 get a 2>&1 >/dev/null | head -1

row 'durations'
for flag in dial-timeout=0s dial-timeout=-1s dial-timeout=2562047h command-timeout=2400h command-timeout=2562047h keepalive-time=24h keepalive-time=2562047h \
  keepalive-timeout=128s keepalive-timeout=24h keepalive-timeout=2562047h keepalive-timeout=1ms; do "$T" --$flag get a >/dev/null; echo "$flag $?"; done
for flag in command-timeout=0s command-timeout=-1s command-timeout=-1ms; do "$T" --$flag get a 2>/dev/null; echo "$flag $?"; done
"$T" --dial-timeout=2562048h get a 2>&1 >/dev/null | head -1

row 'leases that live for ever'
for ttl in 31536000 9000000000 9000000001 9223372036854775807; do "$T" lease grant $ttl | sed 's/lease [0-9a-f]*/lease/'; "$T" lock --ttl $ttl l$ttl true; code; done
lease=$("$T" lease grant 9000000000 | cut -d' ' -f2); "$T" lease keep-alive --once "$lease" | sed 's/lease [0-9a-f]*/lease/'
signalled TERM keepalived lease keep-alive "$lease"

row 'roles: texts of permissions'
"$T" role add r
for words in 'a --from-key' 'b --prefix' c 'd e' "'' --from-key" "'' --prefix" "''"; do for act in 'grant-permission r read' 'revoke-permission r'; do eval "\$T role $act $words"; code; done; done
for words in 'x --prefix --from-key' 'x y --prefix' 'x y --from-key'; do eval "\$T role revoke-permission r $words"; code; done

row 'users: empty passwords'
"$T" user add empty:; "$T" user add empty2 --interactive=false <<<''; "$T" user passwd empty --interactive=false <<<''; "$T" --user=empty: get a
