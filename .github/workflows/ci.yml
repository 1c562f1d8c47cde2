name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: ci-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  # Together these are what .ci/run does on one machine.
  part:
    strategy:
      fail-fast: false
      matrix:
        node: ["20"]
        targets:
          - check
          - test integration-concurrent integration-virtual integration-sequential RACE=1
          - integration-web guides
          - edge compat scenarios monitoring test-32bit TIER=integration
          - interop package MODE=durable TIER=integration
          - e2e endurance TIER=integration
        include:
          - {node: lts/*, targets: unit-web integration-web package TIER=integration}
    uses: ./.github/workflows/run.yml
    with:
      command: make -k ${{ matrix.targets }}
      node: ${{ matrix.node }}
      minutes: 60

  start:
    strategy:
      fail-fast: false
      matrix:
        os: [macos-latest, windows-latest, ubuntu-24.04-arm]
    runs-on: ${{ matrix.os }}
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-go@v7
        with:
          go-version-file: go.mod
      - shell: bash
        run: |
          CGO_ENABLED=0 go build -o bin/ ./cmd/hyroute
          bin/hyroute serve --no-web --listen 127.0.0.1:8080 --data data &
          curl --fail --retry 30 --retry-delay 1 --retry-all-errors http://127.0.0.1:8080/readyz
          kill $!

  # One result for branch protection. It must also run after a failure, because a skipped job counts as passed.
  ci:
    needs: [part, start]
    if: always()
    runs-on: ubuntu-latest
    steps:
      - run: test "$RESULT" = success,success
        env:
          RESULT: ${{ join(needs.*.result) }}
