#!/bin/bash
# The steps of the release workflow, so that they can be tried on any machine (docs/releasing.md).
#
#   release.sh check TAG            fails unless the tag, the package, the charts and the changelog name one version
#   release.sh tag                  checks that, and tags the present commit
#   release.sh try ENGINE IMAGE     stores and reads an object in a container of the image, with docker or podman
#   release.sh list ENGINE IMAGE    prints the software in the image, with its licenses
#   release.sh pack FOLDER IMAGE    adds the charts, which use IMAGE, npm's tarball, the notes and the checksums to FOLDER
#   release.sh push FOLDER IMAGE    publishes FOLDER/image-*.tar as IMAGE, and the charts below IMAGE/charts
set -euo pipefail
die() { echo "release.sh: $*" >&2; exit 1; }
SOURCES=$(readlink -f "$(dirname "$(readlink -f "$0")")/../..")
VERSION=$(sed -n 's/^  "version": "\(.*\)",/\1/p' "$SOURCES/package.json")
CHARTS=(pileus pileus-csi)
notes() { awk -v version="$VERSION" '/^## / { isIn = $2 == version; next } isIn' "$SOURCES/CHANGELOG.md"; }

case "${1:-} $#" in
  'check 2')
    [ "$2" = "v$VERSION" ] || die "the tag is $2, and package.json has the version $VERSION"
    for chart in "${CHARTS[@]}"; do
      for field in version appVersion; do
        grep -qx "$field: $VERSION" "$SOURCES/tools/helm/$chart/Chart.yaml" || die "the $field of the chart $chart is not $VERSION"
      done
    done
    [ -n "$(notes)" ] || die "CHANGELOG.md has no section for $VERSION"
    ;;
  'tag 1')
    [ -z "$(git -C "$SOURCES" status --porcelain)" ] || die 'there are uncommitted changes: commit them'
    "$0" check "v$VERSION"
    git -C "$SOURCES" tag "v$VERSION"
    ;;
  'try 3')
    engine=$2
    container=$($engine run --detach --network none -e MINIO_ROOT_USER=trial -e MINIO_ROOT_PASSWORD=trial-secret \
      -e MINIO_DEFAULT_BUCKETS=trial "$3" server /data)
    trap '$engine rm --force --volumes "$container" >/dev/null' EXIT
    s3() { $engine exec "$container" curl -fsS --aws-sigv4 aws:amz:us-east-1:s3 -u trial:trial-secret "$@" http://127.0.0.1:9000/trial/a; }
    s3 --retry 60 --retry-delay 1 --retry-connrefused -X PUT -d stored 2>/dev/null || { $engine logs "$container"; die 'the image stores nothing'; }
    [ "$(s3)" = stored ] || die 'the image returns other bytes than it stored'
    ;;
  'list 3')
    engine=$2
    container=$($engine create "$3")
    work=$(mktemp -d)
    trap 'rm -rf "$work"; $engine rm --volumes "$container" >/dev/null' EXIT
    $engine export "$container" | tar x -C "$work" usr/lib/pileus var/lib/dpkg
    "$work"/usr/lib/pileus/.runtime/node_modules/node-linux-*/bin/node --disable-warning=ExperimentalWarning \
      "$SOURCES/tools/release/dependencies.ts" "$work"
    ;;
  'pack 3')
    work=$(mktemp -d)
    trap 'rm -rf "$work"' EXIT
    for chart in "${CHARTS[@]}"; do
      cp -r "$SOURCES/tools/helm/$chart" "$work/"
      sed -i "s|repository: localhost/pileus|repository: $3|" "$work/$chart/values.yaml"
      helm package --destination "$work" "$work/$chart" >/dev/null
      # npm's tarball is pileus-VERSION.tgz too.
      mv "$work/$chart-$VERSION.tgz" "$2/$chart-chart-$VERSION.tgz"
    done
    "$SOURCES/tools/release/tarball.sh" "$2" >/dev/null
    notes >"$2/notes.md"
    (cd "$2" && sha256sum -- *.deb *.tgz *.tsv >SHA256SUMS)
    ;;
  'push 3')
    list=$(podman manifest create "localhost/pileus-release:$$")
    trap 'podman manifest rm "$list" >/dev/null' EXIT
    for archive in "$2"/image-*.tar; do podman manifest add "$list" "docker-archive:$archive" >/dev/null; done
    tags=("$VERSION")
    # A fix of an older release must not move the users of `latest` back.
    newest=$(git -C "$SOURCES" tag --list --sort=version:refname | grep -Ex 'v[0-9]+(\.[0-9]+){2}' | tail -1) ||
      die "this clone has no tag of a release: run \`release.sh tag\`, or fetch the tags"
    [ "$newest" != "v$VERSION" ] || tags+=(latest)
    for tag in "${tags[@]}"; do podman manifest push --all "$list" "docker://$3:$tag"; done
    for chart in "${CHARTS[@]}"; do helm push "$2/$chart-chart-$VERSION.tgz" "oci://$3/charts"; done
    ;;
  *) sed -n '2,9s/^# \?//p' "$0" && exit 2 ;;
esac
