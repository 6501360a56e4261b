"""Runs a program under the conditions that a service will have: its user, groups, capabilities, limits and view of the files."""

from __future__ import annotations

import tempfile
from pathlib import Path
from typing import Iterable, Mapping

from .member import SETTINGS, STATE
from .service import Service
from .system import Failure, attempt, read_text, run, write

UNIT = Path("/run/systemd/system/kvstore-trial.service")

# An empty value takes back the service's own.
CLEARED = ("ExecCondition", "ExecStartPre", "ExecStart", "ExecStartPost", "ExecStop", "ExecStopPost", "RestartForceExitStatus")


def run_as(service: Service, command: str, settings: str, drop_ins: Mapping[str, str], seconds: int) -> None:
    """Fails if the command does. `settings` is the text of the service's variables, and `drop_ins` add or replace files, by their names."""
    unit, *added = service.files
    texts = {**{file.name: read_text(file) for file in added}, **drop_ins}
    with tempfile.TemporaryDirectory(dir=STATE, prefix="scratch") as scratch:
        variables, output = Path(scratch, "variables"), Path(scratch, "output")
        write(variables, settings)
        write(output, "")
        lines = [
            "[Service]",
            *(line.replace(str(SETTINGS), str(variables)) for line in service_lines([read_text(unit), *(texts[name] for name in sorted(texts))])),
            *(f"{name}=" for name in CLEARED),
            "Type=oneshot", "Restart=no", f"TimeoutStartSec={seconds}", f"ExecStart={command}", f"StandardOutput=file:{output}", "StandardError=inherit"]
        try:
            write(UNIT, "\n".join(lines) + "\n")
            run("systemctl", "daemon-reload")
            if attempt("systemctl", "start", UNIT.name).returncode != 0:
                found = read_text(output).strip() or f"read `journalctl -u {UNIT.stem}`"
                raise Failure(f"`{command}` fails under the conditions of the service {service.name}: {found}")
        finally:
            UNIT.unlink(missing_ok=True)
            attempt("systemctl", "reset-failed", UNIT.name)


def service_lines(texts: Iterable[str]) -> list[str]:
    """Only the sections [Service]. Others may start or stop further units, such as etcd's."""
    lines, is_service = [], False
    for text in texts:
        for line in text.splitlines():
            if line.strip().startswith("[") and line.strip().endswith("]"):
                is_service = line.strip() == "[Service]"
            elif is_service:
                lines.append(line)
    return lines
