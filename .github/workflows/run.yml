# Runs one command as root on Debian, where the Makefile installs what the tests need.
name: Run

on:
  workflow_call:
    inputs:
      command: {type: string, required: true}
      minutes: {type: number, required: true}
      node: {type: string, default: "20"}

permissions:
  contents: read

jobs:
  run:
    runs-on: ubuntu-latest
    timeout-minutes: ${{ inputs.minutes }}
    container:
      image: golang:1.26-bookworm
      env:
        GOTOOLCHAIN: auto # follows go.mod if that asks for a later Go than the image has
      # The end-to-end tests make network namespaces and mount file systems.
      options: --privileged --init --shm-size 2g
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0 # `make compat` builds the releases from history
          persist-credentials: false
      - uses: actions/setup-node@v7
        with:
          node-version: ${{ inputs.node }}
      - id: go
        run: echo "version=$(go env GOVERSION)" >>"$GITHUB_OUTPUT"
      # Each command has its own caches, because commands compile different packages with different flags.
      - name: Cache compiled code and downloads
        uses: actions/cache@v6
        with:
          path: |
            /go/pkg/mod
            ~/.cache/go-build
            ~/.cache/staticcheck
            ~/.cache/hyroute/go*
            ~/.npm
            ~/.m2/repository
          key: >-
            build|${{ steps.go.outputs.version }}|${{ inputs.command }}|${{
            hashFiles('**/go.sum', '**/package-lock.json', '**/pom.xml', 'Makefile', 'compat/releases') }}
          restore-keys: build|${{ steps.go.outputs.version }}|${{ inputs.command }}|
      - run: git config --global --add safe.directory '*'
      - run: mkdir -p bin/logs && bash -ec "$COMMAND" 2>&1 | tee bin/logs/output
        shell: bash
        env:
          COMMAND: ${{ inputs.command }}
          LOGS: bin/logs/e2e
      - if: failure() || cancelled()
        uses: actions/upload-artifact@v7
        with:
          name: logs-${{ job.check_run_id }}
          path: |
            bin/logs
            scenarios/regress
            **/testdata/fuzz
