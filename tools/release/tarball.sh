#!/bin/bash
# tarball.sh [FOLDER]: packs the last commit for npm into FOLDER (default: here) and prints the file's path.
# Unlike `npm pack` alone, it records the commit and leaves out uncommitted changes.
set -euo pipefail
SOURCES=$(readlink -f "$(dirname "$(readlink -f "$0")")/../..")
OUT=$(readlink -m "${1:-.}")
mkdir -p "$OUT"
WORK=$(mktemp -d)
trap 'rm -rf "$WORK"' EXIT
git -C "$SOURCES" archive HEAD | tar x --no-same-permissions -C "$WORK"
NAME=$(npm pack --silent --ignore-scripts=false --pack-destination "$OUT" "$WORK")
echo "$OUT/$NAME"
