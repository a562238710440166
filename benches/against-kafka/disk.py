"""What the bare disk allows a broker that flushes. Each flush takes `delay_ms` longer, as under `--flush-ms`."""

import concurrent.futures
import contextlib
import os
import tempfile
import time
from typing import BinaryIO


def append(file: BinaryIO, block: bytes, delay_ms: int) -> None:
    file.write(block)
    if delay_ms:
        time.sleep(delay_ms / 1000)
    os.fdatasync(file.fileno())


def rate(files: int, block_bytes: int, delay_ms: int, seconds: float = 2) -> dict[str, float]:
    """Round after round, each file gets a block, and all are flushed side by side."""
    block, rounds = os.urandom(block_bytes), 0
    with contextlib.ExitStack() as stack, concurrent.futures.ThreadPoolExecutor(files) as pool:
        opened = [stack.enter_context(tempfile.TemporaryFile(buffering=0)) for _ in range(files)]
        start = time.monotonic()
        while (took := time.monotonic() - start) < seconds:
            list(pool.map(lambda file: append(file, block, delay_ms), opened))
            rounds += 1
    return {"MB/s": rounds * files * block_bytes / 1e6 / took}


def latency(per_second: int, seconds: int, delay_ms: int) -> dict[str, float]:
    """Records of 1 KiB are due at a steady rate. Each flush takes all that are due when it begins."""
    waits_ms: list[float] = []
    start = time.monotonic()
    with tempfile.TemporaryFile(buffering=0) as file:
        while len(waits_ms) < per_second * seconds:
            time.sleep(max(0, start + len(waits_ms) / per_second - time.monotonic()))
            due = range(len(waits_ms), int((time.monotonic() - start) * per_second) + 1)
            append(file, bytes(1024 * len(due)), delay_ms)
            now = time.monotonic() - start
            waits_ms += [(now - number / per_second) * 1000 for number in due]
    waits_ms.sort()
    return {f"p{part:g} ms": waits_ms[int(len(waits_ms) * part / 100)] for part in (50, 99, 99.9)}
