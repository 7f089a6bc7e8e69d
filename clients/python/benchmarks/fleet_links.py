"""Simulated network links on loopback: TCP proxies with a delay, rate limits, and switches for silence and for breaks.

They run in a process of their own, so that a busy client does not delay them.
"""

from __future__ import annotations

import asyncio
import contextlib
import multiprocessing
import socket
import time
from functools import partial

# A sender may be this far ahead of the link, like the buffers of a router and a socket.
_SEGMENT_BYTES, _MAX_SEGMENTS, _BUFFER_SECONDS = 32 << 10, 256, 0.02
SLOW_BYTES_PER_SECOND, _SLOW_SEGMENT_BYTES = 20e3, 1500


class Links:
    """Ports that lead to `target`. All but the last, which is the client's, share the rate limit."""

    def __init__(self, target: int, devices: int, round_trip: float) -> None:
        self._target, self._delay = target, round_trip / 2
        self._listeners = [socket.create_server(("127.0.0.1", 0)) for _ in range(devices + 1)]
        *self.device_ports, self.client_port = (int(it.getsockname()[1]) for it in self._listeners)
        #: The first links pass nothing until this time, in `time.monotonic()` seconds, but stay open.
        self.silent_links, self.silent_until = multiprocessing.RawValue("i"), multiprocessing.RawValue("d")
        #: The limit for each direction; 0 for none.
        self.bytes_per_second = multiprocessing.RawValue("d")
        #: The first links instead have `SLOW_BYTES_PER_SECOND` each.
        self.slow_links = multiprocessing.RawValue("i")
        #: Every connection, also the client's, breaks after this many bytes in one direction; 0 for never.
        self.break_bytes = multiprocessing.RawValue("i")
        #: When each direction of a slow link, or of the shared one (None), is free again.
        self._free_at: dict[tuple[int | None, int], float] = {}
        multiprocessing.get_context("spawn").Process(target=self._run, daemon=True).start()

    def _run(self) -> None:
        asyncio.run(self._serve())

    async def _serve(self) -> None:
        servers = [await asyncio.start_server(partial(self._relay, n), sock=it) for n, it in enumerate(self._listeners)]
        await asyncio.gather(*(it.serve_forever() for it in servers))

    async def _relay(self, link: int, near_reader: asyncio.StreamReader, near: asyncio.StreamWriter) -> None:
        near.get_extra_info("socket").setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        with contextlib.suppress(OSError), contextlib.closing(near):
            far_reader, far = await asyncio.open_connection("127.0.0.1", self._target)
            await asyncio.gather(self._carry(link, 0, near_reader, far), self._carry(link, 1, far_reader, near))

    async def _carry(self, link: int, direction: int, source: asyncio.StreamReader, sink: asyncio.StreamWriter) -> None:
        under_way: asyncio.Queue[tuple[float, bytes]] = asyncio.Queue(_MAX_SEGMENTS)
        delivery = asyncio.create_task(self._deliver(link, under_way, sink))
        carried = 0
        with contextlib.suppress(OSError):
            while segment := await source.read(_SLOW_SEGMENT_BYTES if link < self.slow_links.value else _SEGMENT_BYTES):
                carried = carried + len(segment) if self.break_bytes.value else 0
                if carried > self.break_bytes.value:
                    break
                sent = now = time.monotonic()
                is_slow = link < self.slow_links.value
                rate = SLOW_BYTES_PER_SECOND if is_slow else self.bytes_per_second.value
                if rate and link < len(self.device_ports):
                    way = link if is_slow else None, direction
                    sent = self._free_at[way] = max(now, self._free_at.get(way, 0)) + len(segment) / rate
                await under_way.put((sent + self._delay, segment))
                await asyncio.sleep(sent - now - _BUFFER_SECONDS)
        await under_way.put((0, b""))
        await delivery

    async def _deliver(
        self, link: int, under_way: asyncio.Queue[tuple[float, bytes]], sink: asyncio.StreamWriter
    ) -> None:
        while not sink.is_closing():
            due, segment = await under_way.get()
            await asyncio.sleep(due - time.monotonic())
            while link < self.silent_links.value and time.monotonic() < self.silent_until.value:
                await asyncio.sleep(0.05)
            if segment:
                sink.write(segment)
            else:
                sink.close()
