#!/bin/bash
# npm's postpack script: replaces the file that `npm pack` has written by one with a fresh bundle.
# A prepack or prepare script would be simpler, but with either, `npm install -g` from a git URL
# leaves only a link to a deleted folder.
set -euo pipefail
SOURCES=$PWD
cd "$INIT_CWD"
OUT=$(readlink -m "${npm_config_pack_destination:-.}")
FILE=$OUT/$npm_package_name-$npm_package_version.tgz
# Also for `npm pack --dry-run`, and for other package managers, which name the file differently.
[ "${npm_config_dry_run:-}" != true ] && [ -f "$FILE" ] || exit 0
echo "pileus: adding the bundle to $FILE; the size and checksums that npm prints are those without it" >&2
# A failure must leave no package without the bundle, and a later commit must not find this bundle.
rm "$FILE"
trap 'rm -rf "$SOURCES/bundle"' EXIT
PILEUS_BUNDLE=package "$SOURCES/pileus" >&2
npm pack --ignore-scripts --silent --pack-destination "$OUT" "$SOURCES" >/dev/null
