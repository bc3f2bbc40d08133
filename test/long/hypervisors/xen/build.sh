#!/bin/bash
# build.sh FOLDER: unpacks Debian's Xen and kernel into FOLDER/tree, and builds the initramfs of dom0. Installing Xen would change the boot loader.
set -euo pipefail
HERE=$(dirname "$(readlink -f "$0")")
mkdir -p "$1"
cd "$1"
if [ ! -e xen ]; then
  hypervisor=$(apt-cache depends xen-system-amd64 | grep -om1 'xen-hypervisor-[0-9].*')
  utils=$(apt-cache depends xen-system-amd64 | grep -om1 'xen-utils-[0-9].*')
  kernel=$(apt-cache depends linux-image-amd64 | grep -om1 'linux-image-[0-9].*')
  wanted="$hypervisor $utils xen-utils-common qemu-system-xen libvirt-daemon-driver-xen"
  needed=$(apt-get -s install --no-install-recommends $wanted | awk '/^Inst/ { print $2 }')
  apt-get -qq -o APT::Sandbox::User=root download $(printf '%s\n' $wanted $needed "$kernel" busybox-static | sort -u)
  mkdir -p tree/usr/{bin,sbin,lib}
  ln -sf usr/{bin,sbin,lib} tree/
  for package in *.deb; do dpkg-deb --fsys-tarfile "$package" | tar x --keep-directory-symlink -C tree; done
  rm ./*.deb
  cp tree/boot/vmlinuz-* vmlinuz
  zcat tree/boot/xen-*.gz >xen
fi

rm -rf root
mkdir -p root/{modules,etc}
find tree/usr/lib/modules -name '*.ko*' >files
add_module() {
  local file need
  file=$(grep -m1 "/${1//[-_]/[-_]}\.ko" files) && [ ! -e "root/modules/$1" ] || return 0
  xzcat -f "$file" >"root/modules/$1"
  for need in $(grep -az '^depends=' "root/modules/$1" | tr ',\0' '  ' | cut -d= -f2); do add_module "$need"; done
  echo "$1" >>root/modules/order
}
for name in virtio_pci 9pnet_virtio 9p overlay fuse loop tun bridge xenfs xen-evtchn xen-gntdev xen-gntalloc xen-blkback xen-netback; do
  add_module $name
done
cp -a tree/etc/xen /etc/alternatives /etc/ld.so.cache root/etc/
cp tree/bin/busybox "$HERE/init" root/
ln -s usr/{bin,sbin,lib,lib64} root/
(cd root && find . | ./busybox cpio -o -H newc) >initrd
