# Plays random histories of the simulation from a random seed, every night and on request. The log names each seed that fails.
name: Simulation

on:
  schedule:
    # Not on the hour, when GitHub delays or drops scheduled runs.
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

defaults:
  run:
    shell: bash

jobs:
  simulation:
    runs-on: ubuntu-24.04
    timeout-minutes: 360
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false

      - name: Play the histories on Kafka
        run: cargo run --locked --profile simulation -p tidemark-simulation --example simulate -- 200000

      - name: Play the histories on the engine
        if: ${{ !cancelled() }}
        run: cargo run --locked --profile simulation -p tidemark-simulation --example simulate -- 20000 --engine
