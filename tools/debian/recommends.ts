/** Prints `Recommends` and `Suggests` of the Debian package: what Pileus installs otherwise. */
import { packagesFor } from '../../common/system/packages.ts';
import { etcdClientPackages } from '../../failover/managed/install.ts';

const recommended = new Set([
  ...(['servers', 'images', 'guest', 'networks', 'erasure'] as const).flatMap(
    (feature) => packagesFor[feature],
  ),
  // For container registries. The other installations get it with npm.
  'ca-certificates',
]);
const { containers, containerImages, libvirt, balancers, ipsec, wireguard, suricata } = packagesFor;
const failover = ['postgresql', 'etcd-server', 'patroni', ...etcdClientPackages];
const clients = ['python3-openstackclient', 'python3-swiftclient', 'awscli'];
const suggested = new Set(
  [containers, containerImages, libvirt, balancers, ipsec, wireguard, suricata, failover, clients]
    .flat()
    .filter((name) => !recommended.has(name)),
);
process.stdout.write(`Recommends: ${[...recommended].join(', ')}\n`);
process.stdout.write(`Suggests: ${[...suggested].join(', ')}\n`);
