"""Transactions a second while both brokers flush: a workload of `run`, with `transactions.c` as its load.

The engine always flushes a transaction. Kafka does with `flush.messages=1` on the topic and on
`__transaction_state`. Both brokers get that setting on the topic.
"""

import functools
import pathlib
import socket
import struct
import subprocess
import sys
import tempfile
from collections.abc import Callable
from typing import Protocol

PARTITIONS = 6
ROUND_SECONDS = 8
FLUSH = ("flush.messages", "1")
UNKNOWN_TOPIC_OR_PARTITION = 3


class Measured(Protocol):
    """A running broker."""

    name: str
    port: int

    def cpu_seconds(self) -> float: ...


Figures = dict[str, float]
Round = Callable[[Measured, int], Figures]


@functools.cache
def built() -> tempfile.TemporaryDirectory[str]:
    """A directory with the program `transactions`; it goes when this process ends."""
    directory = tempfile.TemporaryDirectory(prefix="tidemark-transactions-")
    source = str(pathlib.Path(__file__).with_suffix(".c"))
    command = ["gcc", "-O2", "-pthread", "-o", f"{directory.name}/transactions", source, "-lrdkafka"]
    subprocess.run(command, check=True)
    return directory


def load(broker: Measured, topic: str, producers: int, seconds: float) -> Figures:
    arguments = f"127.0.0.1:{broker.port}", topic, PARTITIONS, producers, seconds
    command = [f"{built().name}/transactions", *map(str, arguments)]
    fields = subprocess.run(command, check=True, stdout=subprocess.PIPE, text=True).stdout.split()
    return dict(zip(fields[::2], map(float, fields[1::2])))


def string(text: str) -> bytes:
    return struct.pack(">h", len(text)) + text.encode()


def flush_coordinator(broker: Measured) -> None:
    """IncrementalAlterConfigs (version 0) on Kafka's `__transaction_state`, which must exist by now."""
    key, value = FLUSH
    request = struct.pack(">hhihib", 44, 0, 1, -1, 1, 2) + string("__transaction_state")
    request += struct.pack(">i", 1) + string(key) + b"\0" + string(value) + b"\0"
    with socket.create_connection(("127.0.0.1", broker.port), 120) as connection:
        connection.sendall(struct.pack(">i", len(request)) + request)
        # Size, correlation id, throttle time and count come before the error code.
        (code,) = struct.unpack_from(">h", connection.makefile("rb").read(18), 16)
    has_no_such_topic = code == UNKNOWN_TOPIC_OR_PARTITION and broker.name != "kafka"
    if code != 0 and not has_no_such_topic:
        sys.exit(f"{broker.name} refuses {key}={value} on __transaction_state with error {code}")


def committing(create_topic: Callable[..., None], producers: int) -> tuple[Round, dict[str, object], bool]:
    """The round, no floor and no TLS, as `Warm.compare` takes them."""
    topic = f"transactions-{producers}"

    def one_round(broker: Measured, number: int) -> Figures:
        if number == 0:
            create_topic(broker, topic, PARTITIONS, "=".join(FLUSH))
            load(broker, topic, producers, 0)
            flush_coordinator(broker)
        before = broker.cpu_seconds()
        result = load(broker, topic, producers, ROUND_SECONDS)
        cpu_ms = (broker.cpu_seconds() - before) * 1000 / result["transactions"]
        return {"transactions/s": result["per_second"], "broker CPU ms each": cpu_ms}

    return one_round, {}, False
