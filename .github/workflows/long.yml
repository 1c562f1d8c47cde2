name: Long runs

on:
  schedule:
    - cron: "17 2 * * 0"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  long:
    name: make ${{ matrix.target }}
    strategy:
      fail-fast: false
      matrix:
        target:
          - fuzz FUZZTIME=2m
          - sim api access
          - build test-simulations
          - compat
          - conservation secrets
          - documents
          - events slow-links
          - overload failovers
          - pages soak
          - openapi package race release
          - interop MODE=memory
          - interop MODE=durable
          - interop MODE=clustered
          - e2e
          - erasure
          - links
          - damage
          - capacity test-32bit
          - audit
    uses: ./.github/workflows/run.yml
    with:
      command: make ${{ matrix.target }}
      minutes: 350

  # Without the tools that make file systems, the power cuts would skip themselves.
  storage:
    name: make ${{ matrix.target }}
    strategy:
      fail-fast: false
      matrix:
        target:
          - power
          - syscalls
          - newest
    uses: ./.github/workflows/run.yml
    with:
      command: .ci/needs filesystems && make ${{ matrix.target }}
      minutes: 350

  kubernetes:
    runs-on: ubuntu-latest
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@v2
        with:
          environment-name: kubernetes
          create-args: -c conda-forge etcd kubernetes-server kubernetes-client
      - run: make kubernetes
        shell: bash -el {0}
