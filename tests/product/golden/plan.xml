<?xml version="1.0" encoding="UTF-8"?>
<testsuites name="tidemark plan" tests="1" failures="1" errors="0">
    <testsuite name="retention plan" tests="1" skipped="0" errors="0" failures="1">
        <testcase name="orders (topics/orders.yaml): retention.ms 30d → 1h" classname="orders">
            <failure message="orders: retention.ms 30d → 1h blocked: group billing would lose 1 unread record on partition 0. Let it run and commit, or choose retention.ms 18d. At risk: group billing, partition 0: committed offset 0, new log start 1, 1 unread record (0-0) would be deleted. If the reader will not return, list it under spec.readers.ignored. To accept the loss once, annotate the Topic with tidemark.dev/accept-loss=&quot;retention.ms=3600000 segment.ms=3600000&quot;" type="SlowReader"/>
        </testcase>
    </testsuite>
</testsuites>
