<?xml version="1.0" encoding="UTF-8"?>
<testsuites name="tidemark plan" tests="1" failures="1" errors="0">
    <testsuite name="retention plan" tests="1" skipped="0" errors="0" failures="1">
        <testcase name="orders (topics/orders.yaml): retention.ms 30d → 1h" classname="orders">
            <failure message="orders: retention.ms 30d → 1h blocked: group billing, partition 0: committed offset 0, new log start 1, 1 unread record (0-0) would be deleted. To accept the loss once, annotate the Topic with tidemark.dev/accept-loss=&quot;retention.ms=3600000 segment.ms=3600000&quot;. Wait for it, leave it out under spec.readers.ignored if it will not return, or choose retention.ms 18d" type="SlowReader"/>
        </testcase>
    </testsuite>
</testsuites>
