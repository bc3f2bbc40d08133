#!/bin/bash
# build.sh [--objects] FOLDER: makes a container image of Pileus as an OCI layout in FOLDER, tagged with the version and `latest`, and prints
# the name of the first. No container engine has to run.
#
# It is Debian with the package of tools/debian and what that recommends. --objects leaves the latter out, and makes the image of the
# Dockerfile: objects and volumes alone, in a fourth of the space. Its first process is tini, which reaps exited daemons and guests.
#
# Needs: root, and Debian's mmdebstrap and umoci. Environment: PILEUS_DEB names a package that was built before.
set -euo pipefail
export LC_ALL=C
umask 022

die() { echo "build.sh: $*" >&2; exit 1; }
step() { echo "build.sh: $*" >&2; }

ENGINES=1
[ "${1:-}" != --objects ] || { ENGINES=; shift; }
[ $# -eq 1 ] || die "usage: build.sh [--objects] FOLDER"
[ "$(id -u)" = 0 ] || die "run this as root: the image contains files of several users"
for program in mmdebstrap umoci; do command -v $program >/dev/null || die "$program is missing: apt-get install --no-remove $program"; done
HERE=$(dirname "$(readlink -f "$0")")
OUT=$(readlink -m "$1")
mkdir -p "$OUT"
WORK=$(mktemp -d "$OUT/.work.XXXXXX")
trap 'rm -rf "$WORK"' EXIT
quietly() { "$@" >"$WORK/log" 2>&1 || { tail -n 20 "$WORK/log" >&2; die "$1 failed"; }; }

DEB=${PILEUS_DEB:-}
[ -n "$DEB" ] || DEB=$(PILEUS_GUEST=$([ -n "$ENGINES" ] || echo no) "$HERE/../debian/build.sh" "$WORK")
VERSION=$(dpkg-deb -f "$DEB" Version)
packages_of() { dpkg-deb -f "$DEB" "$1" | sed 's/([^)]*)//g; s/ //g'; }
# The last three are for the CSI driver.
INCLUDE=$(packages_of Depends),ca-certificates,curl,tini,e2fsprogs,libnbd-bin,xfsprogs
if [ -n "$ENGINES" ]; then
  SUITE=bookworm INCLUDE=$INCLUDE,$(packages_of Recommends)
  # Networks and servers need root.
  CONFIG=()
else
  SUITE=trixie INCLUDE=$INCLUDE,libisal2,minio-client
  CONFIG=(--config.env PILEUS_USER=10001 --config.env MC_CONFIG_DIR=/tmp/.mc)
fi

step "installing Debian and the package"
quietly mmdebstrap --verbose --variant=minbase --include="$INCLUDE" --dpkgopt=force-unsafe-io \
  --dpkgopt=path-exclude=/usr/share/{doc,info,locale,man}/'*' --dpkgopt=path-include='/usr/share/doc/*/copyright' \
  --customize-hook="cp '$DEB' \"\$1/tmp/pileus.deb\"" \
  --customize-hook='chroot "$1" dpkg --install /tmp/pileus.deb && rm "$1/tmp/pileus.deb"' \
  --customize-hook='chroot "$1" /usr/lib/pileus/tools/container/prepare.sh' \
  $SUITE "$WORK/root" http://deb.debian.org/debian

step "writing the image"
[ -e "$OUT/index.json" ] || { mkdir "$WORK/new" && umoci init --layout "$WORK/new/image" && mv "$WORK"/new/image/* "$OUT/"; }
umoci new --image "$OUT:$VERSION" 2>/dev/null || { umoci rm --image "$OUT:$VERSION" && umoci new --image "$OUT:$VERSION"; }
quietly umoci insert --image "$OUT:$VERSION" "$WORK/root" /
# SIGTERM stops the cloud cleanly. Only its data outlives the container.
umoci config --image "$OUT:$VERSION" "${CONFIG[@]}" \
  --config.entrypoint /usr/bin/tini --config.entrypoint -- --config.entrypoint /usr/bin/docker-entrypoint.sh \
  --config.cmd up --config.cmd --foreground --config.cmd --host --config.cmd 0.0.0.0 \
  --config.env PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin \
  --config.env HOME=/root --config.env PILEUS_DATA=/var/lib/pileus \
  --config.volume /var/lib/pileus --config.volume /data \
  --config.exposedports 9000/tcp --config.exposedports 9001/tcp \
  --config.exposedports 8080/tcp --config.exposedports 8081/tcp --config.exposedports 8082/tcp \
  --config.exposedports 8083/tcp --config.exposedports 8088/tcp --config.exposedports 8089/tcp \
  --config.stopsignal SIGTERM
umoci tag --image "$OUT:$VERSION" latest
umoci gc --layout "$OUT"
echo "$OUT:$VERSION"
