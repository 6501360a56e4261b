"""The steps of a takeover on a member's machine (docs/operate/takeover.md).

KvStore runs as etcd's user, with etcd's flags. No file of etcd gets another owner or place, so etcd can start again until the member has voted.
"""

from __future__ import annotations

import dataclasses
import os
import re
import time
from pathlib import Path

from . import environment, member, trial
from .member import KVCTL, SERVER, UNFINISHED, Machine
from .service import Service
from .steps import Request
from .system import Failure, read_text, run, wait, write

DROP_IN = Path("/etc/systemd/system/kvstore.service.d/takeover.conf")

# The number of the capability that lets a process read and write the files of other users.
CAP_DAC_OVERRIDE = 1


def survey(request: Request) -> Machine:
    machine, etcd = member.survey(request.settings), Service(request.etcd_service)
    if not etcd.is_running:
        return machine
    flags = _variables_of(etcd)
    return dataclasses.replace(
        machine, runs_etcd=True, name=flags.get("ETCD_NAME", "default"),
        peer_urls=flags.get("ETCD_INITIAL_ADVERTISE_PEER_URLS", "http://localhost:2380").split(","),
        client_urls=flags.get("ETCD_ADVERTISE_CLIENT_URLS", "http://localhost:2379").split(","))


def _variables_of(etcd: Service) -> dict[str, str]:
    """From the process, because its files may have changed since its start."""
    program, *arguments = read_text(etcd.process / "cmdline").split("\0")[:-1]
    if not Path(program).name.startswith("etcd"):
        raise Failure(f"the service {etcd.name} runs {program}, not etcd itself; take this cluster over by hand")
    given = (entry.partition("=") for entry in read_text(etcd.process / "environ").split("\0"))
    variables = {name: value for name, _, value in given if name.startswith("ETCD_") and value}
    variables.update(environment.of_flags(arguments))
    if "ETCD_CONFIG_FILE" in variables:
        raise Failure("etcd runs with --config-file, which the playbooks cannot read; take this cluster over by hand")
    # KvStore would force a new cluster at its start.
    if variables.get("ETCD_FORCE_NEW_CLUSTER", "false").lower() not in ("false", "f", "0"):
        raise Failure("etcd runs with --force-new-cluster; restart it without that flag first")
    variables.setdefault("ETCD_DATA_DIR", variables.get("ETCD_NAME", "default") + ".etcd")
    folder = os.readlink(etcd.process / "cwd")
    return {name: os.path.join(folder, value) if value and name.endswith(("_DIR", "_FILE")) else value for name, value in variables.items()}


def adopt(request: Request) -> bool:
    """Checks etcd's files and flags, and gives the flags to KvStore's service. Stops nothing."""
    member.check_program()
    etcd = Service(request.etcd_service)
    flags = _variables_of(etcd)
    directories = {flag: flags[name] for flag, name in (("--data-dir", "ETCD_DATA_DIR"), ("--wal-dir", "ETCD_WAL_DIR")) if flags.get(name)}
    run(KVCTL, "takeover", "check", *(f"{flag}={path}" for flag, path in directories.items()))
    text = environment.with_settings("# The flags that etcd had.\n" + environment.render(flags), request.settings)
    logs = [os.path.dirname(output) for output in flags.get("ETCD_LOG_OUTPUTS", "").split(",") if output.startswith("/")]
    drop_in = _drop_in_for(etcd, writable=[*directories.values(), *logs])
    trial.run_as(member.service(), f"{SERVER} check", text, {DROP_IN.name: drop_in}, request.timeout)

    write(UNFINISHED["takeover"], "")
    DROP_IN.parent.mkdir(exist_ok=True)
    write(DROP_IN, drop_in, 0o644)
    member.write_settings(text)
    run("systemctl", "daemon-reload")
    return True


def _drop_in_for(etcd: Service, writable: list[str]) -> str:
    """Gives KvStore's service etcd's access to files."""
    paths = " ".join('"{}"'.format(re.sub(r'["\\]', r"\\\g<0>", path).replace("%", "%%")) for path in writable)
    lines = ["# The member uses the files of etcd.", "[Service]", f"User={etcd.user}", f"Group={etcd.group}", f"ReadWritePaths={paths}"]
    if etcd.further_groups:
        lines.append(f"SupplementaryGroups={etcd.further_groups}")
    # KvStore's unit drops all capabilities, also those of root. Kubespray runs etcd as root, with files that only the user etcd may read.
    capabilities = int(read_text(etcd.process / "status").partition("\nCapEff:")[2].split()[0], 16)
    if capabilities & 1 << CAP_DAC_OVERRIDE:
        lines += ["CapabilityBoundingSet=CAP_DAC_OVERRIDE", "AmbientCapabilities=CAP_DAC_OVERRIDE"]
    return "\n".join(lines) + "\n"


def stop_etcd(request: Request) -> bool:
    return Service(request.etcd_service).disable()


def switch_last(request: Request) -> bool:
    """Call this when etcd has lost its majority. After SIGTERM, it would wait for its clients and for a new leader, while writes pause."""
    return Service(request.etcd_service).kill() | member.service().start()


def switch_first(request: Request) -> bool:
    """Converts a member while etcd still has its majority. If that fails, the member runs etcd again."""
    began = 0.0 if member.service().is_running else time.time()
    catalog = member.data_directory() / "member/snap/kvstore/stores"

    def obstacle() -> str | None:
        member.service().check_starting()
        return None if catalog.exists() and catalog.stat().st_mtime >= began else "etcd's data is not converted"

    try:
        changed = stop_etcd(request) | member.service().start()
        wait(request.timeout, obstacle)
        return changed
    except Failure as failure:
        # The member has voted or appended, so etcd's files are outdated.
        if (member.data_directory() / "proxy").exists():
            raise
        member.service().disable()
        Service(request.etcd_service).start()
        raise Failure(f"etcd was started again on this member, because {failure}") from failure


def end_takeover(request: Request) -> bool:
    member.wait_until_ready(request.timeout)
    if not UNFINISHED["takeover"].exists():
        return False
    compared = member.data_directory() / "member/snap/kvstore/compared"
    wait(request.timeout, lambda: None if compared.exists() else "the member has not found that a majority has the same state; read its log")
    UNFINISHED["takeover"].unlink()
    return True
