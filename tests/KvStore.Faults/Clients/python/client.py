#!/usr/bin/python3
"""client.py CERTIFICATES ENDPOINT...: makes the calls that it reads from standard input with gRPC's C core.

ProgramClient.cs describes the lines. Requests and answers pass through as bytes, so this needs no generated code.
"""
import asyncio
import base64
import json
import pathlib
import sys
from typing import Any

import grpc  # type: ignore

SERVICES = {
    "Put": "etcdserverpb.KV", "Range": "etcdserverpb.KV", "DeleteRange": "etcdserverpb.KV", "Txn": "etcdserverpb.KV",
    "LeaseGrant": "etcdserverpb.Lease", "LeaseKeepAlive": "etcdserverpb.Lease", "LeaseRevoke": "etcdserverpb.Lease",
    "Watch": "etcdserverpb.Watch", "Lock": "v3lockpb.Lock", "Unlock": "v3lockpb.Lock",
}

# Reads are retried by this policy. The library itself retries every call that it believes the server has not begun.
SERVICE_CONFIG = {
    "loadBalancingConfig": [{"round_robin": {}}],
    "methodConfig": [{
        "name": [{"service": "etcdserverpb.KV", "method": "Range"}],
        "retryPolicy": {"maxAttempts": 4, "initialBackoff": "0.02s", "maxBackoff": "0.2s", "backoffMultiplier": 2, "retryableStatusCodes": ["UNAVAILABLE"]},
    }],
}


def connect(folder: pathlib.Path, endpoints: list[str]) -> Any:
    credentials = grpc.ssl_channel_credentials(*((folder / name).read_bytes() for name in ("ca.crt", "client.key", "client.crt")))
    return grpc.aio.secure_channel("ipv4:" + ",".join(endpoint.removeprefix("https://") for endpoint in endpoints), credentials, [
        ("grpc.ssl_target_name_override", "localhost"),
        ("grpc.service_config", json.dumps(SERVICE_CONFIG)),
        ("grpc.max_reconnect_backoff_ms", 2000),
        ("grpc.keepalive_time_ms", 10000),
        ("grpc.keepalive_timeout_ms", 3000),
    ])


def write(call_id: str, kind: str, answer: bytes) -> None:
    print(call_id, kind, base64.b64encode(answer).decode(), flush=True)


async def call(channel: Any, call_id: str, method: str, seconds: float, request: bytes) -> None:
    path = f"/{SERVICES[method]}/{method}"
    try:
        if method not in ("Watch", "LeaseKeepAlive"):
            write(call_id, "answer", await channel.unary_unary(path)(request, timeout=seconds, wait_for_ready=True))
            return
        stream = channel.stream_stream(path)(iter([request]), timeout=seconds, wait_for_ready=True)
        try:
            async for response in stream:
                write(call_id, "event" if method == "Watch" else "answer", response)
                if method != "Watch":
                    return
        finally:
            stream.cancel()
        code, text = grpc.StatusCode.UNAVAILABLE, "the stream has ended"
    except grpc.RpcError as error:
        code, text = error.code(), error.details() or ""
    # grpcio raises UnboundLocalError if a read is cancelled after its stream has ended with OK.
    except (asyncio.CancelledError, UnboundLocalError):
        code, text = grpc.StatusCode.CANCELLED, "cancelled"
    print(call_id, "error", code.value[0], text.replace("\n", " "), flush=True)


async def main() -> None:
    channel = connect(pathlib.Path(sys.argv[1]), sys.argv[2:])
    lines = asyncio.StreamReader()
    await asyncio.get_running_loop().connect_read_pipe(lambda: asyncio.StreamReaderProtocol(lines), sys.stdin)
    calls: dict[str, asyncio.Task[None]] = {}
    print("ready", flush=True)
    async for line in lines:
        call_id, method, *rest = line.decode().rstrip("\n").split(" ")
        calls = {other: task for other, task in calls.items() if not task.done()}
        if method != "Cancel":
            calls[call_id] = asyncio.create_task(call(channel, call_id, method, int(rest[0]) / 1000, base64.b64decode(rest[1])))
            await asyncio.sleep(0)  # A task that is cancelled before it has begun would not answer.
        elif call_id in calls:
            calls[call_id].cancel()


if __name__ == "__main__":
    asyncio.run(main())
