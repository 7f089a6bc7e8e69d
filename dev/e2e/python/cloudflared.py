#!/usr/bin/env python3
"""A stand-in for a quick tunnel of `cloudflared`, together with Cloudflare's edge.

As in cloudflared's source, `/quicktunnel` on the metrics port has the host name from the start, `/ready` has status 503
until the tunnel is connected, rules in a configuration file override `--url`, and logs go to standard error. The edge
ends TLS, appends the visitor to `X-Forwarded-For`, and passes the visitor's other headers on.

STAND_IN_PEM names a file with the key and certificate. STAND_IN_EDGE is the address that the edge listens on, and
STAND_IN_NAME its host name; the port is new at each start. That name exists only some seconds after the tunnel has
connected, and a visit before then makes it unreachable for good, as a resolver's memory of the miss would.

Three variables name files that describe the network while they exist. With STAND_IN_OFFLINE, no tunnel is connected.
With STAND_IN_NO_UDP, only those with `--protocol http2` are, because `auto` takes minutes to give up on QUIC. With
STAND_IN_REFUSAL, a new tunnel ends with that file's text as its error.
"""

import argparse
import asyncio
import contextlib
import json
import math
import os
import ssl
import sys
import time
from pathlib import Path
from urllib.parse import urlsplit

CONNECT_SECONDS = 0.5
DNS_SECONDS = 4
STARTED = time.monotonic()


def exists(variable: str) -> bool:
    return variable in os.environ and Path(os.environ[variable]).exists()


def is_ready(protocol: str) -> bool:
    is_blocked = exists("STAND_IN_OFFLINE") or (exists("STAND_IN_NO_UDP") and protocol != "http2")
    return time.monotonic() - STARTED > CONNECT_SECONDS and not is_blocked


def respond(writer: asyncio.StreamWriter, status: int, body: object) -> None:
    text = json.dumps(body)
    writer.write(f"HTTP/1.1 {status} -\r\nContent-Length: {len(text)}\r\nConnection: close\r\n\r\n{text}".encode())
    writer.close()


def forwarded(head: str, visitor: str) -> bytes:
    """Returns a request's head as the origin gets it. Each connection carries one request, or a WebSocket."""
    request, *lines = head.rstrip().split("\r\n")
    headers = [(name.lower(), value.strip()) for name, _, value in (line.partition(":") for line in lines)]
    hops = [value for name, value in headers if name == "x-forwarded-for"]
    own = {
        "x-forwarded-for": ",".join([*hops, visitor]),
        "x-forwarded-proto": "https",
        "cf-connecting-ip": visitor,
        "connection": "upgrade" if "upgrade" in dict(headers) else "close",
    }
    headers = [it for it in headers if it[0] not in own] + list(own.items())
    return "\r\n".join([request, *(f"{name}: {value}" for name, value in headers), "", ""]).encode("latin-1")


async def copy(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    with contextlib.closing(writer):
        while data := await reader.read(1 << 16):
            writer.write(data)
            await writer.drain()


async def serve(arguments: argparse.Namespace) -> None:
    if exists("STAND_IN_REFUSAL"):
        sys.exit(f"{time.strftime('%FT%TZ')} ERR {Path(os.environ['STAND_IN_REFUSAL']).read_text()}")
    origin, metrics = urlsplit(arguments.url), urlsplit(f"//{arguments.metrics}")
    has_rules = arguments.config.exists() and "ingress" in arguments.config.read_text()
    name_exists_at, is_miss_remembered = math.inf, False

    async def visit(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        nonlocal is_miss_remembered
        is_miss_remembered |= time.monotonic() < name_exists_at
        if is_miss_remembered:
            writer.close()
            return
        with contextlib.suppress(OSError, EOFError):
            head = (await reader.readuntil(b"\r\n\r\n")).decode("latin-1")
            if has_rules or not is_ready(arguments.protocol):
                respond(writer, 404 if has_rules else 530, None)
                return
            from_origin, to_origin = await asyncio.open_connection(origin.hostname, origin.port)
            to_origin.write(forwarded(head, writer.get_extra_info("peername")[0]))
            await asyncio.gather(copy(reader, to_origin), copy(from_origin, writer))

    async def report(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        nonlocal name_exists_at
        path = (await reader.readuntil(b"\r\n\r\n")).split()[1]
        if path == b"/quicktunnel":
            respond(writer, 200, {"hostname": hostname})
        elif path == b"/ready":
            status = 200 if is_ready(arguments.protocol) else 503
            if status == 200:
                name_exists_at = min(name_exists_at, time.monotonic() + DNS_SECONDS)
            respond(writer, status, {"status": status, "readyConnections": int(status == 200)})
        else:
            respond(writer, 404, None)

    tls = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH)
    tls.load_cert_chain(os.environ["STAND_IN_PEM"])
    edge = await asyncio.start_server(visit, os.environ.get("STAND_IN_EDGE", "127.0.0.1"), 0, ssl=tls)
    hostname = f"{os.environ['STAND_IN_NAME']}:{edge.sockets[0].getsockname()[1]}"
    print(f"INF The quick tunnel is https://{hostname}", file=sys.stderr, flush=True)
    await (await asyncio.start_server(report, metrics.hostname, metrics.port)).serve_forever()


parser = argparse.ArgumentParser(allow_abbrev=False)
parser.add_argument("command", choices=["tunnel"])
parser.add_argument("--config", type=Path, default=Path.home() / ".cloudflared/config.yml")
parser.add_argument("--no-autoupdate", action="store_true")
parser.add_argument("--protocol", choices=["auto", "quic", "http2"])
parser.add_argument("--metrics", required=True)
parser.add_argument("--url", required=True)
asyncio.run(serve(parser.parse_args()))
