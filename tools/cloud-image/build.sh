#!/bin/bash
# build.sh [--with FOLDER] OUT.qcow2 [RELEASE]: builds an ordinary Debian cloud image, with cloud-init, from Debian's own packages.
#
# 1. Install the packages of packages.list into a folder (mmdebstrap), from the archive that this machine's apt knows.
# 2. Make the initramfs and GRUB's core there, with the image's own programs.
# 3. Put both into a disk with a GPT: GRUB's partition first, the root's last, so that it can grow.
# 4. Compress it into OUT.qcow2, which appears under its name only when it is whole.
#
# FOLDER has more packages in its packages.list, and a program "configure" that is given the folder they are installed in.
#
# Nothing of the project's own is in the image: it is there to show what other people's images do.
# Needs root, and the packages mmdebstrap, fdisk, e2fsprogs and qemu-utils. RELEASE: bookworm (default) or trixie.
set -euo pipefail
export LC_ALL=C PATH=$PATH:/usr/sbin:/sbin
umask 022

die() { echo "build.sh: $*" >&2; exit 1; }
step() { echo "build.sh: $*" >&2; }

MORE=
if [ "${1-}" = --with ]; then MORE=$(readlink -f "${2-}"); shift 2; fi
[ $# -ge 1 ] && [ $# -le 2 ] || die "usage: build.sh [--with FOLDER] OUT.qcow2 [RELEASE]"
[ "$(uname -m)" = x86_64 ] || die "builds on x86-64 only"
[ "$(id -u)" = 0 ] || die "must be root: it installs packages into a folder"
for program in mmdebstrap sfdisk mke2fs qemu-img; do
  command -v $program >/dev/null || die "$program is missing (packages mmdebstrap, fdisk, e2fsprogs, qemu-utils)"
done

HERE=$(dirname "$(readlink -f "$0")")
OUT=$(readlink -m "$1")
RELEASE=${2:-bookworm}
IMAGE_MIB=1024 # at least
BOOT_SECTOR=2048 # of GRUB's partition, 1 MiB long
ROOT_SECTOR=4096

mkdir -p "$(dirname "$OUT")"
WORK=$(mktemp -d "$OUT.work.XXXXXX")
trap 'rm -rf "$WORK"' EXIT
ROOT=$WORK/root

archive() {
  apt-get indextargets --format '$(REPO_URI)' 'Created-By: Packages' 'Origin: Debian' 'Component: main' |
    sed -n 1p
}

install_packages() {
  local from packages
  from=$(archive)
  [ -n "$from" ] || { apt-get -qq update; from=$(archive); }
  [ -n "$from" ] || die "apt has no Debian archive: add one to its sources"
  packages=$(sed 's/#.*//; /^ *$/d' "$HERE/packages.list" ${MORE:+"$MORE/packages.list"} | paste -sd,)
  step "installing Debian $RELEASE"
  mmdebstrap --quiet --variant=minbase --include="$packages" \
    --dpkgopt='path-exclude=/usr/share/doc/*' --dpkgopt='path-exclude=/usr/share/man/*' \
    --dpkgopt='path-exclude=/usr/share/locale/*' --dpkgopt='path-exclude=/usr/share/i18n/*' \
    --essential-hook='mkdir -p "$1/etc/initramfs-tools/conf.d"' \
    --essential-hook="copy-in $HERE/initramfs.conf /etc/initramfs-tools/conf.d" \
    --essential-hook="copy-in $HERE/modules /etc/initramfs-tools" \
    "$RELEASE" "$ROOT" "deb $from $RELEASE main" >&2
}

# What Debian's own images have beside their packages.
configure() {
  mkdir -p "$ROOT/boot/grub"
  cp "$HERE/grub.cfg" "$ROOT/boot/grub/grub.cfg"
  ln -sf "$(cd "$ROOT/boot" && echo vmlinuz-*)" "$ROOT/boot/vmlinuz"
  ln -sf "$(cd "$ROOT/boot" && echo initrd.img-*)" "$ROOT/boot/initrd.img"
  echo 'LABEL=root / ext4 rw,discard,errors=remount-ro 0 1' >"$ROOT/etc/fstab"
  echo localhost >"$ROOT/etc/hostname"
  printf '127.0.0.1 localhost\n::1 localhost ip6-localhost ip6-loopback\n' >"$ROOT/etc/hosts"
  ln -sf /run/systemd/resolve/stub-resolv.conf "$ROOT/etc/resolv.conf"
  # The only locale that needs none of the files left out above.
  echo 'locale: C.UTF-8' >"$ROOT/etc/cloud/cloud.cfg.d/10_locale.cfg"
  : >"$ROOT/etc/machine-id"
  rm -f "$ROOT"/etc/ssh/ssh_host_*
  chroot "$ROOT" systemctl enable --quiet systemd-networkd systemd-resolved
}

# put FILE OFFSET BYTES VALUE: little-endian.
put() {
  local at value=$4 text=
  for ((at = 0; at < $3; at++)); do text+=$(printf '\\x%02x' $((value & 255))); value=$((value >> 8)); done
  printf "$text" | dd of="$1" bs=1 seek="$2" conv=notrunc status=none
}

# As grub-install does it, which wants a block device: the first sector names the core's first, that one names the rest of the core.
make_loader() { # DISK
  local grub=/usr/lib/grub/i386-pc
  chroot "$ROOT" grub-mkimage -O i386-pc -p '(hd0,gpt1)/boot/grub' -o /core.img \
    biosdisk part_gpt ext2 linux normal serial terminal configfile search search_label echo test
  mv "$ROOT/core.img" "$WORK/core.img"
  cp "$ROOT$grub/boot.img" "$WORK/boot.img"
  put "$WORK/boot.img" 92 8 $BOOT_SECTOR
  put "$WORK/core.img" 500 8 $((BOOT_SECTOR + 1))
  # Behind the loader's code the first sector of a disk has the partition table of old.
  dd if="$WORK/boot.img" of="$1" bs=440 count=1 conv=notrunc status=none
  dd if="$WORK/core.img" of="$1" bs=512 seek=$BOOT_SECTOR conv=notrunc status=none
}

make_disk() { # DISK
  local used
  used=$(du -sm "$ROOT" | cut -f1)
  [ $((used * 5 / 4)) -le $IMAGE_MIB ] || IMAGE_MIB=$((used * 5 / 4))
  ROOT_MIB=$((IMAGE_MIB - 3)) # the table's second copy is behind it
  truncate -s "${IMAGE_MIB}M" "$1"
  sfdisk -q "$1" <<TABLE
label: gpt
14: start=$BOOT_SECTOR, size=2048, type=21686148-6449-6E6F-744E-656564454649
1: start=$ROOT_SECTOR, size=$((ROOT_MIB * 2048)), type=4F68BCE3-E8CD-4DB1-96E7-FBCAF984B709
TABLE
  mke2fs -q -t ext4 -L root -d "$ROOT" -E "offset=$((ROOT_SECTOR * 512))" "$1" "${ROOT_MIB}M"
  make_loader "$1"
}

install_packages
configure
[ -z "$MORE" ] || "$MORE/configure" "$ROOT"
step "making the disk"
make_disk "$WORK/disk.raw"
qemu-img convert -q -c -f raw -O qcow2 "$WORK/disk.raw" "$WORK/out.qcow2"
mv "$WORK/out.qcow2" "$OUT"
step "$OUT: $(($(stat -c %s "$OUT") / 1024 / 1024)) MiB, $IMAGE_MIB MiB virtual"
