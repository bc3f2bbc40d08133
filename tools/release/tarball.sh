#!/bin/bash
# tarball.sh [FOLDER]: packs the last commit for npm into FOLDER (default: here) and prints the file's path.
# Unlike `npm pack` alone, it records the commit and adds the bundle. A prepack or prepare script cannot
# do that: with one, `npm install -g` from a git URL leaves only a link to a deleted folder.
set -euo pipefail
SOURCES=$(readlink -f "$(dirname "$(readlink -f "$0")")/../..")
OUT=$(readlink -m "${1:-.}")
mkdir -p "$OUT"
WORK=$(mktemp -d)
trap 'rm -rf "$WORK"' EXIT
git -C "$SOURCES" archive HEAD | tar x --no-same-permissions -C "$WORK"
PILEUS_BUNDLE=package "$WORK/pileus" >&2
NAME=$(npm pack --silent --pack-destination "$OUT" "$WORK")
echo "$OUT/$NAME"
