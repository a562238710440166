"""Quix Streams: counts the records of `input` by key into `counts`, exactly once. `quix_count.py HOST:PORT`.

After it has written a count it waits while a file `KEY:COUNT` exists.
"""

import sys
import time
from pathlib import Path

from quixstreams import Application, State


def count(_value: str, state: State) -> str:
    total = state.get("count", 0) + 1
    state.set("count", total)
    return str(total)


def wait_while_held(total: str, key: str, _timestamp: int, _headers: object) -> None:
    while Path(f"{key}:{total}").exists():
        time.sleep(0.05)


application = Application(
    broker_address=sys.argv[1],
    consumer_group="count",
    auto_offset_reset="earliest",
    processing_guarantee="exactly-once",
    commit_interval=0.2,
    state_dir="state",
    consumer_extra_config={"group.instance.id": "only"},
)
source = application.topic("input", key_deserializer="str", value_deserializer="str")
sink = application.topic("counts", key_serializer="str", value_serializer="str")
frame = application.dataframe(source).apply(count, stateful=True)
frame.to_topic(sink)
frame.update(wait_while_held, metadata=True)
application.run()
