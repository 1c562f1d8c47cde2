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
    name: make ${{ matrix.targets }}
    strategy:
      fail-fast: false
      matrix:
        targets:
          - check
          - test
          - needs test-web
          - test-simulations test-32bit monitoring scenarios SHORT=1
          - edge compat power CUTS=8 SHORT=1
          - needs race SHORT=1
          - interop package MODE=durable SHORT=1
          - endurance SHORT=1
          - e2e SHORT=1
    uses: ./.github/workflows/run.yml
    with:
      command: make build ${{ matrix.targets }}
      minutes: 45

  # One result for branch protection. It must also run after a failure, because a skipped job counts as passed.
  ci:
    needs: part
    if: always()
    runs-on: ubuntu-latest
    steps:
      - run: test "$RESULT" = success
        env:
          RESULT: ${{ needs.part.result }}
