# Runs one command as root on Debian, where the Makefile installs what the tests need.
name: Run

on:
  workflow_call:
    inputs:
      command: {type: string, required: true}
      minutes: {type: number, required: true}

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
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0 # `make compat` builds the releases from history
          persist-credentials: false
      - uses: actions/setup-node@v4
        with:
          node-version: 20
      - id: go
        run: echo "version=$(go env GOVERSION)" >>"$GITHUB_OUTPUT"
      # Each command has its own caches, because commands compile different packages with different flags.
      - name: Cache compiled code and downloads
        uses: actions/cache@v4
        with:
          path: |
            /go/pkg/mod
            ~/.cache/go-build
            ~/.cache/staticcheck
            ~/.npm
            ~/.m2/repository
          key: >-
            build|${{ steps.go.outputs.version }}|${{ inputs.command }}|${{
            hashFiles('**/go.sum', '**/package-lock.json', '**/pom.xml', 'Makefile') }}
          restore-keys: build|${{ steps.go.outputs.version }}|${{ inputs.command }}|
      - name: Cache the built releases
        uses: actions/cache@v4
        with:
          path: bin/release
          key: releases|${{ steps.go.outputs.version }}|${{ inputs.command }}|${{ hashFiles('compat/release*') }}
      - run: go clean -testcache # a cached result would not see a change of a browser or another program
      - run: git config --global --add safe.directory '*'
      - run: apt-get update -qq && apt-get install -y -qq python3-venv
      - run: bash -ec "$COMMAND"
        env:
          COMMAND: ${{ inputs.command }}
