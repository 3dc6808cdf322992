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
    timeout-minutes: 75
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0 # the upgrade tests build earlier releases
      - uses: actions/setup-go@v5
        with:
          go-version: 1.26.x
      - run: .ci/run
