# The long tests. `./pileus test --triggers` prints the shard of each file.
name: Nightly

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  long:
    strategy:
      fail-fast: false
      matrix:
        shard: [1, 2, 3, 4, 5, 6, 7, 8]
    runs-on: ${{ vars.LONG_TESTS_RUNNER || 'ubuntu-24.04' }}
    timeout-minutes: 150
    container:
      image: docker.io/library/node:26-bookworm
      options: --privileged --init --volume /dev:/dev --volume /tmp --volume /var/tmp
    steps:
      # The upgrade tests run earlier releases from the history.
      - uses: actions/checkout@v7
        with: { persist-credentials: false, fetch-depth: 0 }
      - run: git config --global --add safe.directory "$PWD"
      - uses: actions/setup-go@v7
        with: { go-version: "1.27", cache: false }
      - uses: mamba-org/setup-micromamba@v3
        with: { init-shell: none }
      - run: ./pileus test --long --shard $SHARD/8 --minutes 135
        env:
          SHARD: ${{ matrix.shard }}
      - if: ${{ !cancelled() }}
        uses: actions/upload-artifact@v7
        with:
          name: logs-${{ matrix.shard }}
          path: |
            .cache/long-tests
            /tmp/pileus-logs-*
          include-hidden-files: true
          retention-days: 14
