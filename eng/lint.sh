# shellcheck shell=bash
# Part of build.sh: checks the code, the scripts and the files for deployment without running them.

lint() {
  lint_format
  lint_csharp
  need_debian
  lint_notices
  lint_scripts
  need_python_checkers
  lint_python_and_go
  lint_ansible
  lint_chart
  lint_workflows
}

lint_csharp() {
  # A restore that has nothing to do would not ask for new advisories.
  build KvStore.sln --force
  if grep -E 'warning NU190[1-4]' "$CACHE/build.log" | sort -u >&2; then
    die "update the packages above, which have known vulnerabilities"
  fi
  say "the analyzers found no fault in the C#"
}

lint_notices() {
  need_program jq "to gather the notices"
  deploy/package/notices.sh >/dev/null || die "a release would lack the notices of a dependency"
  say "each dependency of the programs has its notice"
}

# Every file that begins as a shell script does, also those that git does not have yet.
lint_scripts() {
  local scripts
  need_program shellcheck "to check the shell scripts"
  mapfile -t scripts < <(git grep --untracked -InE '^(#!.*[/ ](ba)?sh|# shellcheck shell=bash)$' | sed -n 's/:1:.*//p')
  [ "${#scripts[@]}" != 0 ] || die "no scripts were found; 'lint' needs a git clone"
  shellcheck "${scripts[@]}" || die "shellcheck found the faults above"
  say "shellcheck found no fault in ${#scripts[@]} scripts"
}

need_python_checkers() {
  if hash ansible-lint flake8 mypy 2>/dev/null; then return; fi
  install_packages "to check the Ansible collection" ansible-lint flake8 mypy ||
    die "install ansible-lint, flake8 and mypy, then run this command again"
}

lint_python_and_go() {
  local scripts
  mapfile -t scripts < <(git ls-files --cached --others --exclude-standard 'tests/*.py' 'tools/*.py')
  flake8 --max-line-length=160 "${scripts[@]}" && mypy --strict --no-error-summary --cache-dir=/dev/null "${scripts[@]}" ||
    die "the Python of the tests has the faults above"
  need_go
  go_tool gofmt -d . && go_tool go vet . || die "the Go of the tests has the faults above"
  say "the Python and the Go of the tests have passed their checks"
}

lint_ansible() {
  eng/lint-ansible.sh || die "the Ansible collection has the faults above"
  say "the Ansible collection has passed its checks"
}

# With the defaults, and with every part switched on.
lint_chart() {
  local everything=tests/KvStore.Server.Tests/Deployment/helm-values.yaml
  need_helm || die "install helm or micromamba, then run this command again"
  helm lint --quiet --strict deploy/helm/kvstore && helm lint --quiet --strict deploy/helm/kvstore --values "$everything" ||
    die "helm found the faults above"
  deploy/helm/make-manifests.sh --check
  say "helm found no fault in the chart"
}

lint_workflows() {
  if ! need_actionlint; then
    say "the workflows were not checked: install actionlint or micromamba"
    return
  fi
  actionlint .github/workflows/*.yml || die "actionlint found the faults above"
  say "actionlint found no fault in the workflows"
}
