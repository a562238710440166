# Follows docs/tutorials/kubernetes.md on kind, with the commands that the page prints. No other workflow builds the Containerfile.
name: Tutorial on kind

on:
  push:
    branches: [main]
  pull_request:
    paths:
      - .dockerignore
      - .github/workflows/kind.yml
      - deploy/helm/**
      - deploy/image/Containerfile
      - docs/tutorials/kubernetes.md
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: true

defaults:
  run:
    shell: bash

jobs:
  tutorial:
    # This runner has Docker, kind, kubectl and Helm.
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false

      - name: Install kcat
        run: |
          sudo apt-get update
          sudo apt-get install --yes --no-install-recommends kcat

      - name: Write each shell block of the page to a file
        run: |
          awk -v names='build install forward lag lower catch-up clean-up' '
            BEGIN { expected = split(names, name) }
            /^```/ { inside = $0 == "```sh"; found += inside; next }
            inside { print > (ENVIRON["RUNNER_TEMP"] "/" name[found] ".sh") }
            END { if (found != expected) { print "the page has " found " shell blocks, expected " expected; exit 1 } }
          ' docs/tutorials/kubernetes.md

      - name: Build the image and load it into kind
        run: bash -ex "$RUNNER_TEMP/build.sh"

      - name: Install, block a change and catch up
        timeout-minutes: 15
        run: |
          follow() { bash -exo pipefail "$RUNNER_TEMP/$1.sh" 2>&1 | tee "$RUNNER_TEMP/$1.log"; }
          follow install
          # kubectl gives up when a client resets its connection.
          until follow forward; do sleep 1; done >/dev/null 2>&1 &
          until kcat -b 127.0.0.1:9092 -L; do sleep 1; done
          follow lag
          follow lower
          grep -F 'Warning: blocked: billing would lose 6 records (partition 1)' "$RUNNER_TEMP/lower.log"
          grep -E '^orders +2 +7d .* SlowReader ' "$RUNNER_TEMP/lower.log"
          follow catch-up
          grep -E '^orders +2 +1m to 7d .* Applied ' "$RUNNER_TEMP/catch-up.log"

      - name: Show the pod and its logs
        if: ${{ failure() }}
        run: |
          kubectl -n tidemark describe pods,topics
          kubectl -n tidemark logs tidemark-0 --all-containers

      - name: Clean up
        run: bash -ex "$RUNNER_TEMP/clean-up.sh"
