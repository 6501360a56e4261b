#!/usr/bin/env python3
"""sites-router.py MILLISECONDS MACHINE...: routes the packets of machines at several sites, inside a test's own namespaces.

Machine 23 is the network namespace 23 with the address 10.2.0.3, at site 2. A packet between two sites takes so many milliseconds.
Each line of standard input names the site that is cut off, or 0 for none. Not every kernel has netem, so this uses TUN devices.
"""
import collections
import contextlib
import fcntl
import os
import select
import struct
import subprocess
import sys
import time

TUNSETIFF, IFF_TUN, IFF_NO_PI = 0x400454CA, 0x0001, 0x1000


def open_machine(number: int) -> int:
    device = os.open("/dev/net/tun", os.O_RDWR)
    fcntl.ioctl(device, TUNSETIFF, struct.pack("16sH22x", b"wan", IFF_TUN | IFF_NO_PI))
    subprocess.run(["sh", "-ec", f"""
        ip netns add {number}
        ip link set wan netns {number}
        nsenter --net=/run/netns/{number} sh -ec 'ip link set lo up; ip address add 10.{number // 10}.0.{number % 10}/8 dev wan; ip link set wan mtu 65000 up'
        """], check=True)
    return device


def route(delay: float, devices: dict[int, int]) -> None:
    sites = {device: number // 10 for number, device in devices.items()}
    travelling: collections.deque[tuple[float, int, bytes]] = collections.deque()
    cut = 0
    while True:
        wait = max(0.0, travelling[0][0] - time.monotonic()) if travelling else None
        for source in select.select([0, *sites], [], [], wait)[0]:
            data = os.read(source, 65536)
            if source == 0:
                if not data:
                    return
                cut = int(data.split()[-1])
            elif data[0] >> 4 == 4 and data[16] == 10 and (target := devices.get(data[17] * 10 + data[19])) is not None:
                if sites[source] == sites[target]:
                    deliver(target, data)
                elif cut not in (sites[source], sites[target]):
                    travelling.append((time.monotonic() + delay, target, data))
        while travelling and travelling[0][0] <= time.monotonic():
            deliver(*travelling.popleft()[1:])


def deliver(device: int, packet: bytes) -> None:
    with contextlib.suppress(OSError):
        os.write(device, packet)


if __name__ == "__main__":
    machines = {int(number): open_machine(int(number)) for number in sys.argv[2:]}
    print("ready", flush=True)
    route(int(sys.argv[1]) / 1000, machines)
