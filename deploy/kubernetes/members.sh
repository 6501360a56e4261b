#!/usr/bin/env bash
# Changes the members of a StatefulSet in kubectl's current namespace (docs/reference/manifests.md). If it is interrupted, run it again.
set -euo pipefail

usage() {
  cat >&2 <<'TXT'
members.sh record          note that the cluster exists, so that pods with empty volumes never start a new one
members.sh rejoin POD      delete the volume of a broken member, and add the pod as a new member
members.sh scale N         add or remove members, one at a time, until there are N (3 to 9; with Helm, 1 to 9)
members.sh recover [POD]   after the loss of a majority: continue with the newest data, or with that of POD, and add the other pods again
members.sh backup FILE     save a snapshot of a healthy member, or else of the survivor with the highest revision
members.sh restore FILE    stop all members, and start them with the data of a snapshot
members.sh fetch FILE      with Helm: copy the CronJob's newest backup to FILE, or the one that BACKUP names
members.sh rollback N      with Helm: go back to the release's revision N, and replace broken members before sound ones

Set STATEFULSET if its name is not kvstore, and KVSTORE_NAMESPACE if it is not in the current namespace.
TXT
  exit 2
}

readonly SET=${STATEFULSET:-kvstore} VOLUME=/var/lib/kvstore
readonly DATA=$VOLUME/data
readonly CHANGE_SECONDS=60 START_SECONDS=600
# A partition above every pod's number. The chart refuses upgrades while it sees this one.
readonly HELD=99
# The members that the pod template lists. The ConfigMap $SET-members has the others.
founders=3

say() { printf 'members.sh: %s\n' "$*" >&2; }
die() { say "$@"; exit 1; }
if [ -n "${KVSTORE_NAMESPACE-}" ]; then kubectl() { command kubectl --namespace "$KVSTORE_NAMESPACE" "$@"; }; fi
field() { kubectl get statefulset "$SET" -o "jsonpath={$1}"; }

# Repeats a command for $1 seconds at most, until it succeeds.
retry() {
  local end=$((SECONDS + $1)) output; shift
  until output=$("$@" 2>&1); do
    [ $SECONDS -lt $end ] || die "gave up at '$*': $output"
    sleep 1
  done
}

# ---- members, by the number of their pod --------------------------------------------------------------------------------

url() { echo "https://$SET-$1.$SET-peers.$namespace.svc:2380"; }
# Runs kvctl against the member $1: in its pod, or in the script's own if the members lack the administrator's certificate.
ask() {
  if [ -z "$client_secret" ]; then kubectl exec "$SET-$1" -- kvctl "${@:2}"
  else kubectl exec "$SET-kvctl" -- kvctl --endpoints "https://$SET-$1.$SET-peers.$namespace.svc:2379" \
    --cacert $VOLUME/ca.crt --cert $VOLUME/tls.crt --key $VOLUME/tls.key "${@:2}"
  fi
}
# A linearizable read. `endpoint health` would also fail because of the alarm NOSPACE.
is_healthy() { ask "$1" get health >/dev/null 2>&1; }
is_ready() { [ "$(kubectl get pod "$SET-$1" -o 'jsonpath={.metadata.deletionTimestamp}{.status.containerStatuses[?(@.name=="kvstore")].ready}')" = true ]; }
kvctl() { ask "$contact" "$@"; }
listed() { kvctl member list | awk -F ', ' -v url="$(url "$1")" '$4 == url'; }
is_voting() { [[ "$(listed "$1")" = *', started, '*', false' ]] && is_healthy "$1"; }

# Prints ",name=URL" for the members from $1 up to, but without, $2.
entries() {
  local n
  for ((n = $1; n < $2; n++)); do printf ',%s=%s' "$SET-$n" "$(url "$n")"; done
}

number_of() {
  [[ "$1" =~ ^"$SET"-[0-8]$ ]] && [ "${1##*-}" -lt "$size" ] || die "'$1' is not a member; give one of $SET-0 to $SET-$((size - 1))"
  echo "${1##*-}"
}

# Chooses the member that kvctl asks, among the first $1. Fails if none is healthy.
find_contact() {
  for ((contact = 0; contact < $1; contact++)); do ! is_healthy $contact || return 0; done
  return 1
}

need_contact() {
  ! is_recovering || die "a recovery is unfinished; run 'members.sh recover' again"
  find_contact "$1" ||
    die "no member is healthy. Check 'kvctl alarm list' and the logs. Only if a majority has lost its data, run 'members.sh recover', or restore a snapshot."
}

is_recovering() { [ "$(kubectl get configmap "$SET-members" --ignore-not-found -o 'jsonpath={.data.ETCD_INITIAL_CLUSTER_STATE}')" = auto ]; }

# From now on, a pod with an empty volume joins the cluster of $1 members instead of founding one. $2 is auto during a recovery.
record_size() {
  size=$1
  kubectl apply -f - >/dev/null <<YAML
apiVersion: v1
kind: ConfigMap
metadata: {name: $SET-members, labels: {app.kubernetes.io/name: $SET}}
data: {ETCD_INITIAL_CLUSTER_STATE: ${2:-existing}, ETCD_ALLOW_FOUNDING: "false", FURTHER_MEMBERS: "$(entries "$founders" "$size")"}
YAML
}

# A learner does not count for the majority, so a pod that does not start does no harm.
add_member() {
  local member
  member=$(listed "$1") || return
  [ -n "$member" ] || kvctl member add "$SET-$1" --learner --auto-promote --peer-urls "$(url "$1")"
}

remove_member() {
  local member
  member=$(listed "$1") || return
  [ -z "$member" ] || kvctl member remove "${member%%,*}"
}

delete_volume() { kubectl delete --ignore-not-found "persistentvolumeclaim/data-$SET-$1" "pod/$SET-$1"; }
set_replicas() { kubectl scale statefulset "$SET" --replicas "$1" >/dev/null; }

wait_until_voting() {
  say "waiting until $SET-$1 votes; 'kubectl logs $SET-$1' shows what it does"
  retry $START_SECONDS is_voting "$1"
}

# ---- the volumes of stopped members ---------------------------------------------------------------------------------------

# Starts the pod $1 with the label $2, which holds the volume $3 and does nothing. Its resources are $4, or a member's.
start_pod() {
  kubectl apply -f - <<YAML
apiVersion: v1
kind: Pod
metadata: {name: $1, labels: {app.kubernetes.io/name: $2}}
spec:
  terminationGracePeriodSeconds: 1
  automountServiceAccountToken: false
  securityContext: $(field .spec.template.spec.securityContext)
  tolerations: $(field .spec.template.spec.tolerations)
  nodeSelector: $(field .spec.template.spec.nodeSelector)
  imagePullSecrets: $(field .spec.template.spec.imagePullSecrets)
  priorityClassName: $(field .spec.template.spec.priorityClassName)
  serviceAccountName: $(field .spec.template.spec.serviceAccountName)
  volumes: [{name: data, $3}, {name: tmp, emptyDir: {}}]
  containers:
    - name: restore
      image: $(field '.spec.template.spec.containers[0].image')
      imagePullPolicy: IfNotPresent
      command: [sleep, infinity]
      resources: ${4:-$(field '.spec.template.spec.containers[0].resources')}
      securityContext: $(field '.spec.template.spec.containers[0].securityContext')
      volumeMounts: [{name: data, mountPath: $VOLUME}, {name: tmp, mountPath: /tmp}]
YAML
  kubectl wait --for condition=Ready --timeout ${START_SECONDS}s "pod/$1"
}

open_volume() { start_pod "$SET-restore-$1" "$SET-restore" "persistentVolumeClaim: {claimName: \"$2\"}" "${3-}"; }
on_volume() { kubectl exec "$SET-restore-$1" -- "${@:2}"; }
recover_volume() { on_volume "$1" kvctl member recover --data-dir $DATA "${@:2}"; }

close_volumes() {
  local n
  for ((n = 0; n < size; n++)); do on_volume $n rm -f $VOLUME/restore.db 2>/dev/null || continue; done
  kubectl delete pods -l "app.kubernetes.io/name=$SET-restore"
}

set_data_aside() {
  local kept=$DATA-before-$stopped_at
  on_volume "$1" sh -ec "[ -e $DATA/member ] || exit 0; mv $DATA $kept; echo '$SET-$1 keeps its old data in $kept, with any changes that waited for the archive'"
}

# Begins the procedure $1. If that fails, the members start again.
stop_members() {
  procedure=$1 stopped_at=$(date -u +%Y%m%dT%H%M%SZ) replicas=$(field .spec.replicas)
  trap 'close_volumes; set_replicas "$replicas"; say "the $procedure failed; the data is unchanged"' EXIT
  set_replicas 0
  kubectl delete pods -l "app.kubernetes.io/name=$SET" --ignore-not-found
}

stay_stopped_on_failure() { trap 'say "the $procedure is incomplete, and the members are stopped; run it again"' EXIT; }

# $1 = the --initial-cluster-state of pods without data
start_members() {
  close_volumes
  record_size "$size" "$1"
  set_replicas "$size"
  trap - EXIT
}

# ---- commands -----------------------------------------------------------------------------------------------------------

record() {
  local n
  need_contact "$size"
  for ((n = 0; n < size; n++)); do retry $CHANGE_SECONDS is_voting $n; done
  record_size "$size"
}

rejoin() {
  local n
  n=$(number_of "$1")
  need_contact "$size"
  ! is_healthy "$n" || die "$1 is healthy, so its volume stays"
  record_size "$size"
  retry $CHANGE_SECONDS remove_member "$n"
  # Before the addition: the old pod could otherwise join with the volume that is about to be deleted.
  delete_volume "$n"
  retry $CHANGE_SECONDS add_member "$n"
  wait_until_voting "$n"
}

scale() {
  local n
  [[ "$1" =~ ^[1-9]$ ]] && [ "$1" -ge "$founders" ] || die "the number of members is $founders to 9, not '$1'"
  need_contact "$1"
  for ((n = size - 1; n >= $1; n--)); do
    retry $CHANGE_SECONDS remove_member $n
    set_replicas $n
    delete_volume $n
    record_size $n
  done
  # Begins with the last recorded member, whose addition may have been interrupted.
  for ((n = size - 1; n < $1; n++)); do
    record_size $((n + 1))
    retry $CHANGE_SECONDS add_member $n
    set_replicas $((n + 1))
    wait_until_voting $n
  done
}

# Prints what a recovery would do with the open volume $1. It leaves out the lost keys, whose names could be any text.
examine_volume() {
  recover_volume "$1" --dry-run 2>&1 | sed '/^lost key: /d'
}

# Sets `survivor` to the member with the newest data among the open volumes $@. Exits if the operator must choose.
choose_survivor() {
  local n report ranks='' doubt='' fenced=' '
  local facts='of cluster ([0-9a-f]+),.*term ([0-9]+), index ([0-9]+).revision: +([0-9]+)'
  for n in "$@"; do
    report=$(examine_volume "$n") || [[ "$report" = *"no member's data"* ]] || doubt="$SET-$n cannot be recovered"
    case $report in *"no member's data"*) say "$SET-$n has no data"; continue ;; esac
    say "$SET-$n has:"$'\n'"$report"
    case $report in
      *$'\nunchanged: '*) survivor=$n; return ;;
      *'may be wrong'*) doubt="the data of $SET-$n may be wrong" ;;
      *'the recovered data will lack'*) doubt="the data of $SET-$n is damaged, and lacks writes" ;;
      *'never had another member'*) [ "$size" = 1 ] || doubt="$SET-$n may have started on an empty volume" ;;
      *'writes that no other member has'*) doubt="$SET-$n may have writes that the others lack" ;;
      *'this data was refused'*) fenced+="$n " ;;
    esac
    [[ "$report" =~ $facts ]] && ranks+="$n ${BASH_REMATCH[*]:1}"$'\n' || doubt="it is unknown how new the data of $SET-$n is"
  done
  [ -n "$ranks$doubt" ] || die "no volume has a member's data; restore a snapshot"
  # Data from before a restore or recovery may have writes that later data lacks. The term leaps there, by 1,000 for each
  # second on the clock. With earlier releases the term began anew, and only the revision rose.
  local cluster term revision other_cluster other_term other_revision ahead='' leap=1000
  ranks=$(sort -k3,3nr -k4,4nr <<<"$ranks")
  read -r survivor cluster term _ revision <<<"$ranks"
  while read -r n other_cluster other_term _ other_revision; do
    [ "$other_cluster" = "$cluster" ] && [ "$other_revision" -le "$revision" ] && [ $((term - other_term)) -lt $leap ] ||
      doubt="$SET-$n may have writes that $SET-$survivor lacks"
    # A fenced volume can be the newest, because older copies go on serving until they meet a member that knows better.
    [[ "$n" = "$survivor" || "$fenced" != *" $survivor "* ]] || doubt="$SET-$survivor is fenced, so $SET-$n may have writes that it lacks"
    # The survivor may be a second older copy, which has not met that member.
    if [[ "$fenced" = *" $n "* ]]; then ahead=$n
    elif [ -n "$ahead" ]; then doubt="$SET-$ahead is fenced, so $SET-$n may have writes that it lacks"
    fi
  done < <(grep . <<<"$ranks")
  [ -z "$doubt" ] || die "$doubt. Choose the data to continue with, and run: members.sh recover POD"
}

# Makes the member $1, or else the one with the newest data, a cluster of one. The other pods start without data.
continue_alone() {
  local n phase report survivor=$1 bound=()
  stop_members recovery
  # An unbound claim has no data, and opening it could tie it to the survivor's node.
  for ((n = 0; n < size; n++)); do
    phase=$(kubectl get "persistentvolumeclaim/data-$SET-$n" --ignore-not-found -o 'jsonpath={.status.phase}')
    [ "$phase" = Bound ] || continue
    open_volume $n "data-$SET-$n"
    bound+=("$n")
  done
  [ -n "$survivor" ] || choose_survivor ${bound[@]+"${bound[@]}"}
  report=$(examine_volume "$survivor") || die "$SET-$survivor cannot be recovered: $report"
  [[ "$report" != *'member: '* || "$report" = *", at $(url "$survivor")"* ]] ||
    die "the volume of $SET-$survivor has another member's data; give each pod its own volume, or run: members.sh recover POD"
  [[ "$report" != *'the recovery needs about'* ]] || die "enlarge the volume of $SET-$survivor: $report"
  say "continuing with the data of $SET-$survivor; writes that had not reached it are lost"
  stay_stopped_on_failure
  recover_volume "$survivor"
  for n in "${bound[@]}"; do [ "$n" = "$survivor" ] || set_data_aside "$n"; done
  # With `existing`, a pod joins only a cluster that has all the members of its settings. With `auto`, it waits until it is added.
  start_members auto
  contact=$survivor
  wait_until_voting "$survivor"
}

recover() {
  local n=''
  [ $# = 0 ] || n=$(number_of "$1")
  if ! find_contact "$size"; then continue_alone "$n"
  elif ! is_recovering; then
    die "the cluster serves, so replace a broken member with 'members.sh rejoin POD'." \
      "To give up the cluster's data for that of one pod, first run: kubectl -n $namespace scale statefulset $SET --replicas 0"
  fi
  for ((n = 0; n < size; n++)); do
    retry $CHANGE_SECONDS add_member $n
    wait_until_voting $n
  done
  record_size "$size"
}

# Prints the revision, the applied index and the number of each member that answers.
revisions() {
  local n
  for ((n = 0; n < size; n++)); do
    ask $n endpoint status -w fields 2>/dev/null |
      awk -v n=$n '$1 == "\"Revision\"" { revision = $3 } $1 == "\"RaftAppliedIndex\"" { print revision, $3, n }' || continue
  done
}

backup() {
  if ! find_contact "$size"; then
    [ ! -e "$1" ] || die "no member is healthy, and a survivor may have older data than '$1'; give another name"
    read -r _ _ contact < <(revisions | sort -k1,1nr -k2,2nr) || die "no member answers"
    say "no member is healthy, so this backup lacks the writes that had not reached $SET-$contact"
  fi
  local pod=$SET-$contact
  [ -z "$client_secret" ] || pod=$SET-kvctl
  kvctl snapshot save /tmp/backup.db >/dev/null
  kubectl exec "$pod" -- sh -ec 'cat /tmp/backup.db; rm /tmp/backup.db' >"$1.part"
  mv "$1.part" "$1"
  say "$1 is a snapshot of $SET-$contact"
}

# Replaces the data of the member $1 by its copy of the snapshot, whose revision is raised by $2.
restore_volume() {
  local cluster
  cluster=$(entries 0 "$size")
  on_volume "$1" kvctl snapshot restore $VOLUME/restore.db --replace --data-dir $DATA --name "$SET-$1" --initial-advertise-peer-urls "$(url "$1")" \
    --initial-cluster "${cluster#,}" --initial-cluster-token "restored-$stopped_at" --bump-revision "$2" --mark-compacted
}

# No data is replaced until every volume has a sound copy of the file.
restore() {
  local n bump report
  [[ "${REVISION:-1}" =~ ^[1-9][0-9]*$ ]] || die "REVISION is a number above 0, not '$REVISION'"
  [ -f "$1" ] && [ -r "$1" ] || die "cannot read the file '$1'"
  for ((n = 0; n < size; n++)); do
    kubectl get "persistentvolumeclaim/data-$SET-$n" >/dev/null || die "delete the pod $SET-$n, so that it gets a new volume"
  done
  stop_members restore
  for ((n = 0; n < size; n++)); do
    open_volume $n "data-$SET-$n"
    kubectl exec -i "$SET-restore-$n" -- sh -ec "cat >$VOLUME/restore.db" <"$1"
    bump=$(on_volume $n kvctl snapshot bump $VOLUME/restore.db --above "${REVISION:-0}") || die "the file is refused; if kvctl asks for --above, set REVISION"
  done
  stay_stopped_on_failure
  for ((n = 0; n < size; n++)); do
    if ! report=$(restore_volume $n "$bump" 2>&1); then
      [[ "$report" != *'revision would fall'* ]] || die "$report; for this script, set REVISION to the higher number, and run it again"
      # kvctl asks for this if the old data has lost its log, or if the file system cannot exchange directories, as NFS.
      [[ "$report" = *' away, and run this again'* ]] || die "$report"
      set_data_aside $n
      report=$(restore_volume $n "$bump")
    fi
    say "$SET-$n: $report"
  done
  start_members existing
  contact=0
  for ((n = 0; n < size; n++)); do wait_until_voting $n; done
}

fetch() {
  local job='.spec.jobTemplate.spec.template.spec' claim backups
  claim=$(kubectl get cronjob "$SET-backup" -o "jsonpath={$job.volumes[0].persistentVolumeClaim.claimName}") || die "set backup.schedule and backup.claimName"
  trap 'kubectl delete --ignore-not-found "pod/$SET-restore-backups"' EXIT
  open_volume backups "$claim" "$(kubectl get cronjob "$SET-backup" -o "jsonpath={$job.containers[0].resources}")"
  backups=$(kubectl exec "$SET-restore-backups" -- sh -ec "cd $VOLUME/$SET; ls -t *.db") || die "the claim $claim has no backup of $SET"
  grep -qFx -- "${BACKUP:=${backups%%$'\n'*}}" <<<"$backups" || die "there is no backup '$BACKUP'. These are there, the newest first:"$'\n'"$backups"
  kubectl exec "$SET-restore-backups" -- cat "$VOLUME/$SET/$BACKUP" >"$1.part"
  mv "$1.part" "$1"
  say "$1 is $BACKUP, of $(kubectl exec "$SET-restore-backups" -- ls -l --time-style=+%FT%TZ "$VOLUME/$SET/$BACKUP" | cut -d' ' -f6)"
}

set_updates() { kubectl patch statefulset "$SET" --patch "spec: {updateStrategy: {type: $1, rollingUpdate: $2}}" >/dev/null; }
is_observed() { [ "$(field .status.observedGeneration)" = "$(field .metadata.generation)" ]; }

# A backup that was started with a broken image would hold the later ones back until its deadline.
drop_waiting_backups() {
  local job
  for job in $(kubectl get cronjob "$SET-backup" --ignore-not-found -o 'jsonpath={.status.active[*].name}'); do
    [ "$(kubectl get job "$job" --ignore-not-found -o 'jsonpath={.status.ready}')" = 1 ] || kubectl delete job "$job" --ignore-not-found
  done
}

# Kubernetes would begin with the last member, even if another one is down. With MaxUnavailableStatefulSet it would replace none.
# Helm leaves a partition alone, but only with OnDelete does a deleted pod come back as the rollback has made it.
rollback() {
  local n release wanted
  export HELM_NAMESPACE=$namespace
  release=$(field '.metadata.annotations.meta\.helm\.sh/release-name')
  [ -n "$release" ] || die "Helm did not install $SET"
  [[ "$1" =~ ^[1-9][0-9]*$ ]] || die "give a revision from 'helm history $release', not '$1'"
  wanted=$(helm get manifest "$release" --revision "$1" | awk -v name="  name: $SET" '/^---/ { own = 0 } $0 == name { own = 1 } own && /^  replicas: / { print $2 }')
  [ "$wanted" = "$size" ] || die "the cluster has $size members, but revision $1 has ${wanted:-none}; change the members with members.sh scale, not with Helm"
  [[ "$(helm get manifest "$release" --revision "$1")" != *'updateStrategy: {type: OnDelete}'* ]] || die "revision $1 has manualRestarts; choose another"
  trap 'set_updates RollingUpdate "{partition: $HELD}"; say "the rollback is incomplete, and no member restarts. Repair the members that are down, and run it again"' EXIT
  set_updates RollingUpdate "{partition: $HELD}"
  helm rollback "$release" "$1" --no-hooks
  drop_waiting_backups
  set_updates OnDelete null
  retry $CHANGE_SECONDS is_observed
  for ((n = 0; n < size; n++)); do is_ready $n || kubectl delete --ignore-not-found --wait=false "pod/$SET-$n"; done
  for ((n = 0; n < size; n++)); do
    say "waiting until $SET-$n is ready"
    retry $START_SECONDS is_ready $n
  done
  set_updates RollingUpdate '{partition: 0}'
  trap - EXIT
  kubectl rollout status "statefulset/$SET" --timeout $((size * START_SECONDS))s
  # Once more with the jobs, which bring the users back.
  helm rollback "$release" "$(helm history "$release" --max 1 | awk 'NR == 2 { print $1 }')" --wait --timeout 15m
}

[[ "$#:${1-}" =~ ^(1:(record|recover)|2:(rejoin|scale|recover|backup|restore|fetch|rollback))$ ]] || usage
namespace=$(field .metadata.namespace)
commas=$(field '.spec.template.spec.containers[0].env[?(@.name=="ETCD_INITIAL_CLUSTER")].value' | tr -cd ,)
# As for the pods, the record overrides the settings.
record=$(kubectl get configmap "$SET-members" --ignore-not-found -o name)
further=$(kubectl get "${record:-configmap/$SET-settings}" -o 'jsonpath={.data.FURTHER_MEMBERS}' | tr -cd ,)
founders=$((1 + ${#commas})) && size=$((founders + ${#further}))
[ "$(field .spec.replicas)" -le "$size" ] || die "the StatefulSet was scaled by hand; this script knows only $size members, and changes nothing"
case $1 in fetch | rollback) "$1" "$2"; exit ;; esac
client_secret=$(field '.metadata.annotations.kvstore/client-secret')
if [ -n "$client_secret" ]; then
  trap 'kubectl delete --ignore-not-found "pod/$SET-kvctl" >/dev/null' EXIT
  # The NetworkPolicy admits pods with the label of the chart's jobs.
  start_pod "$SET-kvctl" "$SET.job" "secret: {secretName: \"$client_secret\", defaultMode: 0440}" '{requests: {cpu: 100m, memory: 32Mi}, limits: {memory: 256Mi}}'
fi
# In a shell of its own, because a restore sets other traps.
(
  "$@"
  [ "$1" = backup ] || kvctl member list -w table
)
