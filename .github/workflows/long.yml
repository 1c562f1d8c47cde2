name: Long runs

on:
  schedule:
    - cron: "17 2 * * 0"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  table:
    runs-on: ubuntu-latest
    outputs:
      names: ${{ steps.read.outputs.names }}
    steps:
      - &checkout
        uses: actions/checkout@v7
        with:
          persist-credentials: false
      - id: read
        run: echo "names=$(.ci/long --names | jq -cnR '[inputs]')" >>"$GITHUB_OUTPUT"

  long:
    needs: table
    strategy:
      fail-fast: false
      matrix:
        name: ${{ fromJSON(needs.table.outputs.names) }}
    uses: ./.github/workflows/run.yml
    with:
      command: make ${{ matrix.name }} FUZZTIME=2m
      # Cloudflare's Vite plugin needs a newer Node.js.
      node: ${{ matrix.name == 'package' && 'lts/*' || '20' }}
      minutes: 350

  release:
    uses: ./.github/workflows/run.yml
    with:
      command: make release
      minutes: 60

  kubernetes:
    runs-on: ubuntu-latest
    timeout-minutes: 15
    steps:
      - *checkout
      - uses: mamba-org/setup-micromamba@v3
        with:
          environment-name: kubernetes
          create-args: -c conda-forge etcd kubernetes-server kubernetes-client
      - run: make kubernetes
        shell: bash -el {0}
