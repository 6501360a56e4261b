"""Decides the order of a takeover (docs/operate/takeover.md)."""

from __future__ import annotations

from typing import Any

from ..module_utils.system import Failure
from . import backups
from .cluster import PATIENCE, Cluster, majority
from .site import Site


def plan_takeover(site: Site) -> dict[str, Any]:
    hosts = list(site.hosts.values())
    site.check_machines(hosts, unfinished="takeover")
    etcd = [host for host in hosts if host.found.runs_etcd]
    switched = [host for host in hosts if host not in etcd]
    for host in hosts:
        is_adopted = "takeover" in host.found.unfinished
        if host in etcd and host.has_data and not is_adopted:
            raise Failure(f"the machine of {host.name} runs etcd, and also has data of KvStore; move that data away first")
        if host in switched and not is_adopted and (etcd or not host.has_data):
            raise Failure(f"etcd does not run on {host.name}; start it, or correct kvstore_etcd_service")
    plan = site.new_plan(**site.installation(etcd), adopt=[host.name for host in etcd], first=[], next=[])
    if not switched:
        plan["first"], plan["next"] = _check(site)
    elif len(etcd) >= majority(len(hosts)):
        plan["first"] = [host.name for host in switched]
        # If this one leads, it hands over to another etcd, which takes only a moment.
        plan["next"] = [etcd[0].name]
    if len(etcd) >= majority(len(hosts)):
        plan["note"] = backups.backup(site)["note"]
    return plan


def _check(site: Site) -> tuple[list[str], list[str]]:
    """Returns the minority that goes first, and the member whose end then takes etcd's majority."""
    cluster = Cluster(site)
    if (members := sorted(map(str, cluster.members))) != sorted(site.hosts):
        raise Failure(f"etcd's members are {', '.join(members)}; put exactly these into the group kvstore")
    lines = site.kvctl("takeover", "check", PATIENCE, endpoints=cluster.endpoints).splitlines()
    # The line about a member begins with its name, which may also be "first".
    steps = {step: rest.split() for step, _, rest in (line.partition(": ") for line in lines) if ", database " not in rest}
    return steps.get("first", []), steps.get("stop order", steps["together"])[:1]
