# Runs the simulator each night on seeds that nobody has run; see "Hunt for failures" in contributing/testing.md.
name: hunt

on:
  schedule:
    - cron: "17 1 * * *"
  workflow_dispatch:

jobs:
  hunt:
    runs-on: ubuntu-latest
    timeout-minutes: 150
    strategy:
      fail-fast: false
      matrix:
        features: ["", GUARDED=true, CACHES=true]
    steps:
      - uses: actions/checkout@v4
      - uses: actions/setup-go@v5
        with:
          go-version: 1.27.x
      # If main has not changed since the previous night, its hunt continues with further seeds.
      - uses: actions/cache/restore@v4
        with:
          path: bin/hunts/*/*.log
          key: hunt-${{ github.sha }}-${{ strategy.job-index }}-${{ github.run_id }}
          restore-keys: hunt-${{ github.sha }}-${{ strategy.job-index }}-
      - run: make sim-hunt HOURS=1000000 FOR=2h ${{ matrix.features }}
      - if: always()
        uses: actions/cache/save@v4
        with:
          path: bin/hunts/*/*.log
          key: hunt-${{ github.sha }}-${{ strategy.job-index }}-${{ github.run_id }}
