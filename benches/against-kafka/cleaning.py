"""Compaction: a workload of `run` that starts a broker of its own.

One partition gets 2,000 MB with a million random keys (`TIDEMARK_BENCH_MB` scales both) while a dirty ratio
of 1 keeps the cleaner away. A cleaning is timed from the change of that setting to its entry in
`cleaner-offset-checkpoint`; both brokers check for work every 10 ms. Two smaller cleanings before it warm
Kafka's virtual machine. A second such partition is then produced to for as long as that cleaning took, once
before its own cleaning and once during it.
"""

import dataclasses
import math
import os
import pathlib
import socket
import struct
import sys
import threading
import time
from collections.abc import Callable
from typing import Protocol

MEGABYTES = int(os.environ.get("TIDEMARK_BENCH_MB", "2000"))
KEYS_PER_MEGABYTE = 500
SEGMENTS = 8
# A key and the fields around it.
RECORD_OVERHEAD_BYTES = 20
RECORDS_PER_SECOND = 5000
# What `load latency` sends before it begins to count.
UNCOUNTED_SECONDS = 2
MAX_WARM_UPS = 5
MAX_CLEANING_SECONDS = 600
TOPIC_RESOURCE, BROKER_RESOURCE = 2, 4

Figures = dict[str, float]


class Running(Protocol):
    """A broker."""

    name: str
    port: int
    pid: int
    directory: pathlib.Path

    def wait(self) -> None: ...
    def stop(self) -> None: ...
    def cpu_seconds(self) -> float: ...


@dataclasses.dataclass(frozen=True)
class Cleaning:
    """The workload for values of one size, with the functions of `run` that it needs."""

    value_bytes: int
    load: Callable[..., Figures]
    create_topic: Callable[..., None]
    delete_topic: Callable[..., None]
    touch_page_cache: Callable[[int], None]

    def __call__(self, broker_class: type, directory: pathlib.Path) -> Figures:
        broker = start(broker_class, directory)
        try:
            for topic in ("warm-1", "warm-2"):
                self.rate(broker, topic, max(MEGABYTES // 8, 16))
            figures = self.rate(broker, "cleaned", MEGABYTES)
            return figures | self.latency(broker, "produced", max(figures["seconds"], 1))
        finally:
            broker.stop()

    def fill(self, broker: Running, topic: str, megabytes: int) -> float:
        """Returns the megabytes in closed segments."""
        self.create_topic(
            broker,
            topic,
            1,
            "cleanup.policy=compact",
            "min.cleanable.dirty.ratio=1",
            f"segment.bytes={megabytes * 1_000_000 // SEGMENTS}",
        )
        # A little more, so that the last segment is closed too.
        records = megabytes * 1_030_000 // (self.value_bytes + RECORD_OVERHEAD_BYTES)
        words = ("produce", f"127.0.0.1:{broker.port}", topic, 1, records, self.value_bytes, 16384, 1)
        self.load(*words, keys=megabytes * KEYS_PER_MEGABYTE)
        os.sync()
        self.touch_page_cache(megabytes // 2)
        closed = sorted(broker.directory.glob(f"data/**/{topic}-0/*.log"))[:-1]
        return sum(segment.stat().st_size for segment in closed) / 1e6

    def rate(self, broker: Running, topic: str, megabytes: int) -> Figures:
        dirty = self.fill(broker, topic, megabytes)
        # Resets the peak.
        pathlib.Path(f"/proc/{broker.pid}/clear_refs").write_text("5")
        before, started = broker.cpu_seconds(), time.monotonic()
        release(broker, topic)
        await_cleaning(broker, topic)
        seconds, cpu = time.monotonic() - started, broker.cpu_seconds() - before
        figures = {
            "MB/s": dirty / seconds,
            "seconds": seconds,
            "broker CPU s/GB": cpu * 1000 / dirty,
            "peak resident memory, MiB": peak_mib(broker),
        }
        self.delete_topic(broker, topic)
        return figures

    def latency(self, broker: Running, topic: str, seconds: float) -> Figures:
        def p99_ms(seconds: float) -> float:
            words = ("latency", f"127.0.0.1:{broker.port}", topic, 1, RECORDS_PER_SECOND, seconds, "all")
            return self.load(*words, keys=MEGABYTES * KEYS_PER_MEGABYTE)["p99_ms"]

        self.fill(broker, topic, MEGABYTES)
        # Kafka has not seen requests of one record yet: they go on until it stops getting faster.
        previous = math.inf
        for _ in range(MAX_WARM_UPS):
            if (current := p99_ms(3)) > 0.7 * previous:
                break
            previous = current
        without = p99_ms(seconds)
        threading.Timer(UNCOUNTED_SECONDS, release, (broker, topic)).start()
        during = p99_ms(seconds)
        await_cleaning(broker, topic)
        return {
            "produce p99 ms, not cleaning": without,
            "produce p99 ms, cleaning": during,
            "produce p99, cleaning to not": during / without if without else math.inf,
        }


def start(broker_class: type, directory: pathlib.Path) -> Running:
    """A broker whose cleaner checks for work every 10 ms."""
    flags = getattr(broker_class, "flags", None)
    if flags is not None:
        flags = [*flags, "--cleaner-backoff", "10ms"]
        broker_class = type(broker_class.__name__, (broker_class,), {"flags": flags})
    broker: Running = broker_class(directory)
    broker.wait()
    if flags is None:
        alter(broker, BROKER_RESOURCE, "", "log.cleaner.backoff.ms", "10")
    return broker


def release(broker: Running, topic: str) -> None:
    alter(broker, TOPIC_RESOURCE, topic, "min.cleanable.dirty.ratio", "0.5")


def await_cleaning(broker: Running, topic: str) -> None:
    logs = next(broker.directory.glob(f"data/**/{topic}-0")).parent
    checkpoint = logs / "cleaner-offset-checkpoint"
    deadline = time.monotonic() + MAX_CLEANING_SECONDS
    while not (checkpoint.exists() and f"\n{topic} 0 " in checkpoint.read_text()):
        if time.monotonic() > deadline:
            sys.exit(f"{broker.name} has not cleaned {topic} in {MAX_CLEANING_SECONDS} s")
        time.sleep(0.005)


def peak_mib(broker: Running) -> float:
    lines = pathlib.Path(f"/proc/{broker.pid}/status").read_text().splitlines()
    return next(int(line.split()[1]) for line in lines if line.startswith("VmHWM:")) / 1024


def string(text: str) -> bytes:
    return struct.pack(">h", len(text)) + text.encode()


def alter(broker: Running, resource: int, name: str, key: str, value: str) -> None:
    """Sets one key by IncrementalAlterConfigs, version 0."""
    request = struct.pack(">hhihib", 44, 0, 1, -1, 1, resource) + string(name)
    request += struct.pack(">i", 1) + string(key) + b"\0" + string(value) + b"\0"
    with socket.create_connection(("127.0.0.1", broker.port), 120) as connection:
        connection.sendall(struct.pack(">i", len(request)) + request)
        # Size, correlation id, throttle time and count come before the error code.
        (code,) = struct.unpack_from(">h", connection.makefile("rb").read(18), 16)
    if code != 0:
        sys.exit(f"{broker.name} refuses {key}={value} with error {code}")
