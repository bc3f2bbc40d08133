# Builds and publishes a release when its version is tagged. docs/releasing.md describes the steps.
name: Release

on:
  push:
    tags: ["v[0-9]+.[0-9]+.[0-9]+"]

permissions:
  contents: read

defaults:
  run:
    shell: bash

jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v7
        with: { persist-credentials: false, fetch-depth: 0 }
      - run: tools/release/release.sh check "$GITHUB_REF_NAME"
      - run: ./pileus test

  # Native runners, because the build runs Node.js.
  build:
    needs: test
    strategy:
      matrix:
        include:
          - { runner: ubuntu-24.04, architecture: amd64 }
          - { runner: ubuntu-24.04-arm, architecture: arm64 }
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v7
        with: { persist-credentials: false }
      - name: Build the Debian package
        run: >
          docker run --rm -v "$PWD:/source:ro" -v "$PWD/dist:/dist" docker.io/library/node:26-bookworm
          sh -c 'git config --global safe.directory /source && /source/tools/debian/build.sh /dist &&
          chown -R --reference /source /dist'
      - name: Build the image
        run: docker build --tag localhost/pileus .
      - name: Store an object in it
        run: tools/release/release.sh try docker localhost/pileus
      - run: tools/release/release.sh list docker localhost/pileus >"dist/DEPENDENCIES-${{ matrix.architecture }}.tsv"
      - run: docker save --output "dist/image-${{ matrix.architecture }}.tar" localhost/pileus
      - uses: actions/upload-artifact@v7
        with:
          name: ${{ matrix.architecture }}
          path: dist
          retention-days: 1

  publish:
    needs: build
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    permissions:
      contents: write
      packages: write
    env:
      GH_TOKEN: ${{ github.token }}
    steps:
      - uses: actions/checkout@v7
        with: { persist-credentials: false, fetch-depth: 0 }
      - uses: actions/download-artifact@v8
        with: { path: dist, merge-multiple: true }
      - name: Log in
        run: |
          registry=ghcr.io
          echo "IMAGE=$registry/${GITHUB_REPOSITORY,,}" >>"$GITHUB_ENV"
          podman login --username "$GITHUB_ACTOR" --password-stdin $registry <<<"$GH_TOKEN"
          helm registry login --username "$GITHUB_ACTOR" --password-stdin $registry <<<"$GH_TOKEN"
      - name: Pack the charts and the npm tarball
        run: tools/release/release.sh pack dist "$IMAGE"
      - name: Publish the image and the charts
        run: tools/release/release.sh push dist "$IMAGE"
      - name: Publish the packages
        run: >
          gh release create "$GITHUB_REF_NAME" --verify-tag --notes-file dist/notes.md
          dist/*.deb dist/*.tgz dist/*.tsv dist/SHA256SUMS
