"""The text of systemd's environment files, and the inventory's block in them."""

from __future__ import annotations

import re
from typing import Mapping, Sequence

from .system import Failure

BEGIN = "# Begin of kvstore_settings. Change them in Ansible's inventory."
END = "# End of kvstore_settings."

# With another value for one of these, a member could start without its data, or apart from its cluster.
RESERVED = (
    "ETCD_NAME", "ETCD_DATA_DIR", "ETCD_WAL_DIR", "ETCD_CONFIG_FILE", "ETCD_FORCE_NEW_CLUSTER", "ETCD_INITIAL_ADVERTISE_PEER_URLS",
    "ETCD_INITIAL_CLUSTER", "ETCD_INITIAL_CLUSTER_STATE", "ETCD_INITIAL_CLUSTER_TOKEN", "ETCD_FOUNDING_RECORD_DIR")

# As in systemd's env-file.c: quotes count only at the beginning of a value, and a # after a value belongs to it.
_QUOTED = r"""'[^']*'|"(?:[^"\\]|\\.)*\""""
_ASSIGNMENT = re.compile(rf"^[ \t]*(\w+)[ \t]*=[ \t]*((?:(?:{_QUOTED})[ \t]*)*)((?:[^\n\\]|\\.)*)", re.MULTILINE | re.DOTALL)
_BLOCK = re.compile(rf"^{re.escape(BEGIN)}$.*?^{re.escape(END)}$\n?", re.MULTILINE | re.DOTALL)


def parse(text: str) -> dict[str, str]:
    """The variables that a service gets from this file. Of repeated ones, the last counts."""
    return {
        name: "".join(map(_unquote, re.findall(_QUOTED, quoted, re.DOTALL))) + _unescape(r"\\(.)", rest.rstrip())
        for name, quoted, rest in _ASSIGNMENT.findall(text)}


def _unquote(part: str) -> str:
    return part[1:-1] if part[0] == "'" else _unescape(r'\\(["\\`$\n])', part[1:-1])


def _unescape(pattern: str, text: str) -> str:
    return re.sub(pattern, lambda match: match[1].strip("\n"), text, flags=re.DOTALL)


def render(variables: Mapping[str, str]) -> str:
    return "".join('{}="{}"\n'.format(name, re.sub(r'["\\`$]', r"\\\g<0>", value)) for name, value in variables.items())


def with_settings(text: str, settings: Mapping[str, str]) -> str:
    """Puts the block at the end, where it wins. A setting that has left the inventory leaves the file with the old block."""
    others = _BLOCK.sub("", text).rstrip("\n") + "\n"
    return f"{others}{BEGIN}\n{render(settings)}{END}\n" if settings else others


def settings_of(given: object) -> dict[str, str]:
    """Checks kvstore_settings, and makes its values text. The errors name no value, because it may be a secret."""
    if not isinstance(given, Mapping):
        raise Failure("kvstore_settings must map names to values, such as `ETCD_QUOTA_BACKEND_BYTES: 8GiB`")
    settings = {}
    for name, value in given.items():
        if not re.fullmatch(r"[A-Za-z_][A-Za-z0-9_]*", name):
            raise Failure(f"invalid name in kvstore_settings: {name.split('=')[0]!r}; write a flag as a variable, such as ETCD_LOG_LEVEL")
        if name in RESERVED:
            raise Failure(f"remove {name} from kvstore_settings: with another value, a member could lose its data or its cluster")
        if not isinstance(value, (str, int, float)) or re.search(r"[\x00-\x08\x0a-\x1f]", str(value)):
            raise Failure(f"the value of {name} in kvstore_settings must be one line of text; put it in quotation marks")
        settings[name] = str(value).lower() if isinstance(value, bool) else str(value)
    return settings


def secrets_of(variables: Mapping[str, str]) -> set[str]:
    return {value for name, value in variables.items() if value and re.search("SECRET|PASSWORD|SESSION_TOKEN|ACCESS_KEY", name)}


def of_flags(arguments: Sequence[str]) -> dict[str, str]:
    """The variables that mean the same as etcd's flags. etcd has no other arguments, so a word after a flag is its value."""
    variables = {}
    words = list(arguments)
    while words:
        name, equals, value = words.pop(0).lstrip("-").partition("=")
        if not equals:
            value = words.pop(0) if words and not re.match("--?[a-z]", words[0]) else "true"
        variables["ETCD_" + name.upper().replace("-", "_")] = value
    return variables
