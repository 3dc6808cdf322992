# Checks each change. GitHub, Gitea and Forgejo run this file; the last two need a runner with the
# label ubuntu-latest.
name: ci

on:
  push:
    branches: [main]
  pull_request:

jobs:
  check:
    runs-on: ubuntu-latest
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v4
      - uses: actions/setup-go@v5
        with:
          go-version: 1.27.x
      - uses: actions/setup-python@v6
        with:
          python-version: "3.15"
      - uses: actions/setup-node@v6
        with:
          node-version: 26
      - run: .ci/run

  # The suites that each change must also pass, and for which .ci/run has no time.
  long:
    runs-on: ubuntu-latest
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0 # the upgrade tests build earlier releases
      - uses: actions/setup-go@v5
        with:
          go-version: 1.27.x
      - uses: actions/setup-python@v6
        with:
          python-version: "3.15"
      - uses: actions/setup-node@v6
        with:
          node-version: 26
      - uses: actions/setup-java@v5
        with:
          distribution: temurin
          java-version: 25
      - run: test/run examples-check openapi-client clients-check redis-failover faults race-library sim-bugs upgrade

  # The README's test command, with the latest patch of the oldest supported Go and with the latest Go.
  quick:
    if: github.server_url == 'https://github.com'
    timeout-minutes: 30
    strategy:
      fail-fast: false
      matrix:
        runner: [ubuntu-latest, macos-latest]
        go: [1.27.x, stable]
    runs-on: ${{ github.server_url == 'https://github.com' && matrix.runner || 'ubuntu-latest' }}
    steps:
      - uses: actions/checkout@v4
      - uses: actions/setup-go@v5
        with:
          go-version: ${{ matrix.go }}
          check-latest: true
      - run: make test

  # Only the tests of Windows-specific code; the others assume Unix.
  windows:
    if: github.server_url == 'https://github.com'
    timeout-minutes: 15
    runs-on: ${{ github.server_url == 'https://github.com' && 'windows-latest' || 'ubuntu-latest' }}
    steps:
      - uses: actions/checkout@v4
      - uses: actions/setup-go@v5
        with:
          go-version: stable
      - run: go test -run Windows ./internal/osutil/... ./internal/storage/vfs ./internal/storage/badger
