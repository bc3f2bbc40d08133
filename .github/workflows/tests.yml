# Both tiers of tests. docs/testing.md describes them.
name: Tests

on:
  pull_request:
  push:
    branches: [main]

permissions:
  contents: read

concurrency:
  group: tests-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  tiers:
    runs-on: ubuntu-24.04
    timeout-minutes: 95
    # The second tier needs root on Debian. Overlay mounts need a /tmp that is no overlay itself.
    container:
      image: docker.io/library/node:26-bookworm
      options: --privileged --init --volume /dev:/dev --volume /tmp
    steps:
      - uses: actions/checkout@v7
        with: { persist-credentials: false, fetch-depth: 0 }
      - run: .ci/run
