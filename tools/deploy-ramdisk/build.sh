#!/bin/bash
# build.sh FOLDER: builds the kernel (vmlinuz) and the ramdisk (initrd.gz) that inspect, deploy and clean bare-metal nodes.
# It downloads Debian's kernel and BusyBox and installs nothing. initrd.gz appears last.
set -euo pipefail
export LC_ALL=C
umask 022

die() { echo "build.sh: $*" >&2; exit 1; }

[ $# -eq 1 ] || die "usage: build.sh FOLDER"
[ "$(uname -m)" = x86_64 ] && command -v apt-get >/dev/null || die "needs Debian on x86-64"
HERE=$(dirname "$(readlink -f "$0")")
mkdir -p "$1"
cd "$1"
exec 9>lock
flock 9
rm -rf work
mkdir -p work/{tree,root/bin}
trap 'rm -rf work' EXIT

download() {
  local kernel
  kernel=$(apt-cache depends linux-image-amd64 | sed -n 's/.*Depends: \(linux-image-[0-9].*\)$/\1/p') && [ -n "$kernel" ] &&
    (cd work && apt-get -qq -o APT::Sandbox::User=root download "$kernel" busybox-static)
}
download || { apt-get -qq update && download; } || die "apt could not download linux-image-amd64 and busybox-static"
for package in work/*.deb; do dpkg-deb --extract "$package" work/tree; done
find work/tree -type f >work/files

cp "$(grep -m1 '/bin/busybox$' work/files)" work/root/bin/
BUSYBOX=$PWD/work/root/bin/busybox
KERNEL=$(echo work/tree/boot/vmlinuz-*)
VERSION=${KERNEL##*vmlinuz-}
MODULES=work/root/lib/modules/$VERSION
mkdir -p "$MODULES"

add_module() {
  local file target need
  file=$(grep -m1 "/${1//[-_]/[-_]}\.ko" work/files) || return 0
  target=$MODULES/$(basename "$file" .xz)
  [ ! -e "$target" ] || return 0
  case $file in *.xz) "$BUSYBOX" xzcat "$file" ;; *) cat "$file" ;; esac >"$target"
  for need in $(grep -az '^depends=' "$target" | tr ',\0' '  ' | cut -d= -f2); do add_module "$need"; done
}
for name in $(sed 's/#.*//' "$HERE/modules"); do add_module "$name"; done
"$BUSYBOX" depmod -b "$PWD/work/root" "$VERSION"

install -m 755 "$HERE/init" work/root/init
(cd work/root && find . | sort | "$BUSYBOX" cpio -o -H newc -R 0:0) | gzip -n >work/initrd.gz
sync "$KERNEL" work/initrd.gz
rm -f initrd.gz
mv "$KERNEL" vmlinuz
mv work/initrd.gz .
