"""A unit of systemd."""

from __future__ import annotations

from pathlib import Path

from .system import Failure, attempt, run

PROPERTIES = "ActiveState,SubState,MainPID,NRestarts,UnitFileState,User,Group,SupplementaryGroups,ExecStart,Job,FragmentPath,DropInPaths"


class Service:
    """The state of a unit at one moment, and the commands that change it."""

    def __init__(self, name: str) -> None:
        self.name = name
        shown = run("systemctl", "show", f"--property={PROPERTIES}", "--", name)
        self._state = dict(line.split("=", 1) for line in shown.splitlines())

    @property
    def is_running(self) -> bool:
        """Also true while a member waits for a majority."""
        return self._state.get("MainPID", "0") != "0"

    @property
    def is_ready(self) -> bool:
        return self._state["ActiveState"] == "active"

    @property
    def is_enabled(self) -> bool:
        return self._state.get("UnitFileState") == "enabled"

    @property
    def user(self) -> str:
        return self._state.get("User") or "root"

    @property
    def group(self) -> str:
        """Empty for the user's own."""
        return self._state.get("Group", "")

    @property
    def further_groups(self) -> str:
        return self._state.get("SupplementaryGroups", "")

    @property
    def files(self) -> list[Path]:
        """The unit's own file, and then its drop-in files."""
        return [Path(path) for path in (self._state["FragmentPath"], *self._state.get("DropInPaths", "").split())]

    @property
    def program(self) -> str:
        return self._state.get("ExecStart", "").partition("path=")[2].partition(" ;")[0]

    @property
    def process(self) -> Path:
        return Path("/proc", self._state["MainPID"])

    def start(self) -> bool:
        """Does not wait, because a member is ready only when a majority runs. Returns whether anything changed."""
        if not self.is_enabled:
            run("systemctl", "enable", "--", self.name)
        if self.is_ready or (self.is_running and self._state["NRestarts"] == "0"):
            return not self.is_enabled
        self.restart()
        return True

    def restart(self) -> None:
        self.stop()
        # This also clears the count of restarts. It fails for a unit that systemd has not loaded.
        attempt("systemctl", "reset-failed", "--", self.name)
        run("systemctl", "start", "--no-block", "--", self.name)

    def stop(self) -> bool:
        if self._state["ActiveState"] in ("inactive", "failed"):
            return False
        run("systemctl", "stop", "--", self.name)
        return True

    def disable(self) -> bool:
        """Stops the unit, also for the next boot."""
        if self.is_enabled:
            run("systemctl", "disable", "--", self.name)
        return self.stop() or self.is_enabled

    def kill(self) -> bool:
        """As `disable`, but the process gets no time to end."""
        if not self.is_running:
            return self.disable()
        run("systemctl", "disable", "--no-reload", "--", self.name)
        # Without the stop, systemd would start the process again. The kill fails if the process has ended by then.
        run("systemctl", "stop", "--no-block", "--", self.name)
        attempt("systemctl", "kill", "--signal=KILL", "--", self.name)
        run("systemctl", "stop", "--", self.name)
        attempt("systemctl", "reset-failed", "--", self.name)
        return True

    def check_starting(self) -> None:
        """Fails if the process has ended since `restart`, whether or not systemd tries again."""
        has_ended = self._state["ActiveState"] in ("inactive", "failed") and not self._state.get("Job")
        if has_ended or self._state["SubState"] == "auto-restart" or (self._state["NRestarts"] != "0" and not self.is_ready):
            raise Failure(f"{self.name} does not start; {self.log()}")

    def log(self) -> str:
        """The program's last complaints, without systemd's lines."""
        attempt("journalctl", "--sync")
        lines = attempt("journalctl", "--lines=20", "--output=cat", f"_SYSTEMD_UNIT={self.name}.service").stdout.splitlines()
        complaints = [line for line in lines if not line.startswith('{"level":"info"')][-3:]
        return "\n".join([f"read `journalctl -u {self.name}`" + (", which ends with:" if complaints else ""), *complaints])
