/** Gives the Debian 13 disk Ubuntu's AppArmor restriction, and Docker's package of runc. */
import { packagesFor } from '#common/system/packages';
import type { DiskAdditions } from '../../machines/real-kernel/machine-disk.ts';

/** Pileus must install conmon from the machine's repository, and must not install runc. */
const withheld = ['runc', 'conmon'];

const repository = `
mkdir -p /srv/packages && cd /srv/packages
apt-get -qq update && apt-get -qq download ${withheld.join(' ')}
for file in *.deb; do
  dpkg-deb --field $file
  printf 'Filename: ./%s\\nSize: %s\\nSHA256: %s\\n\\n' $file $(stat -c %s $file) $(sha256sum <$file | cut -c 1-64)
done >Packages
rm -f /etc/apt/sources.list.d/*
echo 'deb [trusted=yes] file:/srv/packages ./' >/etc/apt/sources.list
apt-get -qq update`;

const docker = `
dpkg-deb --extract runc_*.deb /tmp/docker && mkdir /tmp/docker/DEBIAN
printf '%s\\n' 'Package: containerd.io' 'Version: 1' 'Architecture: all' 'Conflicts: runc' \\
  'Maintainer: test' 'Description: has its own runc' >/tmp/docker/DEBIAN/control
dpkg-deb -Znone --build /tmp/docker /tmp/docker.deb && dpkg --install /tmp/docker.deb`;

/** Compiling the profiles of programs that do not run here would take minutes at each boot. */
const appArmor = `
find /etc/apparmor.d -maxdepth 1 -type f ! -name '*charon' ! -name runc ! -name '*_userns' -delete
cp /usr/share/apparmor/extra-profiles/bwrap-userns-restrict /etc/apparmor.d/`;

/** Where the Debian package puts it, Pileus installs nothing. Elsewhere it acts like a clone. */
const clone = `
mv /usr/lib/pileus /opt/pileus && ln -sf /opt/pileus/pileus /usr/bin/pileus
touch /opt/pileus/node_modules/.pileus-production`;

const quiet = `
systemctl mask ovn-central ovn-host ovn-controller ovn-northd ovn-ovsdb-server-nb ovn-ovsdb-server-sb \\
  openvswitch-switch ovsdb-server ovs-vswitchd haproxy strongswan-starter`;

export const hardenedHost: DiskAdditions = {
  packages: [
    ...['apparmor', 'apparmor-profiles', 'curl'],
    ...(['containers', 'containerImages', 'balancers', 'ipsec'] as const)
      .flatMap((feature) => packagesFor[feature])
      .filter((name) => !withheld.includes(name)),
  ],
  script: [repository, docker, appArmor, clone, quiet].join(''),
};
