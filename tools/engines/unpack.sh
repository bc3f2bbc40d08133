#!/bin/bash
# unpack.sh FOLDER RELEASE: Open vSwitch, OVN and QEMU of another Debian release, with all that they need, unpacked and not installed.
#
#     unshare -m sh -c 'mount --bind FOLDER/usr /usr && exec ./pileus up'
#
# runs the program on a machine that looks as it does after an upgrade to that release: its own files stay, its engines are others.
# Needs root and mmdebstrap.
set -euo pipefail
export LC_ALL=C
umask 022
[ $# = 2 ] || { echo "usage: unpack.sh FOLDER RELEASE" >&2; exit 1; }
from=$(apt-get indextargets --format '$(REPO_URI)' 'Created-By: Packages' 'Origin: Debian' 'Component: main' | sed -n 1p)
[ -n "$from" ] || { echo "unpack.sh: apt has no Debian package lists: run apt-get update" >&2; exit 1; }
# Other programs that Pileus runs. This variant includes no essential package by itself.
tools=bash,coreutils,diffutils,dpkg,findutils,grep,gzip,hostname,libc-bin,sed,tar
tools+=,iproute2,nftables,ethtool,procps,kmod,util-linux,openssl,libstdc++6,libatomic1
mkdir -p "$(dirname "$1")"
rm -rf "$1.partial"
mmdebstrap --quiet --variant=extract --include=qemu-system-x86,qemu-utils,ovn-host,ovn-central,openvswitch-switch,$tools \
  "$2" "$1.partial" "deb $from $2 main"
# Normally created by the packages' install scripts, which have not run.
ln -s bash "$1.partial/usr/bin/sh"
ln -s ../lib/openvswitch-switch/ovs-vswitchd "$1.partial/usr/sbin/ovs-vswitchd"
mv "$1.partial" "$1"
