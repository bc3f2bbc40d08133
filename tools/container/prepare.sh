#!/bin/sh
# Run inside an image that has the Debian package: adds the entry point, and lets any user ID run it.
set -eu
program=/usr/lib/pileus
install -m 755 $program/tools/container/bin/* /usr/local/bin/
ln -s /usr/local/bin/docker-entrypoint.sh /usr/local/bin/minio /usr/bin/
# Compose files call `mc ready local` as a health check.
[ ! -x /usr/bin/minio-client ] || ln -s minio-client /usr/bin/mc
node() { "$program"/.runtime/node_modules/node-linux-*/bin/node --disable-warning=ExperimentalWarning "$@"; }
node --input-type=module -e "await (await import('$program/core/dashboard/bundle.ts')).prebuildDashboard()"
rm -r $program/node_modules/@esbuild $program/node_modules/@fontsource-variable $program/node_modules/@iconify-json
# Without QEMU, nothing needs the guest image or converts character sets.
command -v qemu-img >/dev/null || rm -rf $program/tools/guest-image/.cache /usr/lib/*/gconv
rm -f /var/cache/debconf/*-old /var/lib/dpkg/*-old
install -d -m 1777 -o 0 -g 0 /data /var/lib/pileus /var/cache/pileus
