/**
 * The settings that an operator sets, each with the occasion for it. Only these are in the manual
 * and in `pileus settings show`. The other settings tune internals: tests set them, and so may the
 * files of earlier releases, where they keep their effect.
 */
import type { Written } from '#common/settings';
import type { Settings } from './settings.ts';

type Key = { [S in keyof Settings]: `${S}.${keyof Settings[S] & string}` }[keyof Settings];

/** By subject. An occasion completes "Set it …". */
export const operatorSettings: Readonly<Record<string, Partial<Record<Key, string>>>> = {
  'Addresses and TLS': {
    'api.publicHost': 'when clients use a DNS name, or reach the machine through NAT',
    'api.tls': 'before clients connect over a network; `pileus tls on` sets it',
    'api.certificateFile': 'to use a certificate of your own',
    'api.keyFile': 'together with `api.certificateFile`',
    'api.acmeDirectory': "to get certificates from Let's Encrypt or another ACME CA",
    'api.acmeContact': 'so that the ACME CA can warn you',
    'api.acmeNames': 'when the certificate must cover further names',
    'api.acmePort': 'when another program has port 80',
    'api.dashboard': 'to false, to serve no web console',
    'api.sftp': 'when clients need SFTP; `pileus sftp on` sets it',
  },
  'Reverse proxies': {
    'api.trustedProxies': "so that policies, limits and logs see the client's address",
    'api.proxyHeader': 'when the proxy does not send `X-Forwarded-For`',
    'api.publicUrl': 'when the APIs are behind a proxy',
    'api.publicS3Url': 'when the proxy gives S3 a host name of its own',
    'api.publicDashboardUrl': 'when the dashboard is behind a proxy',
    'api.publicCaFile': "when a private CA has issued the proxy's certificate",
  },
  Machines: {
    'cloud.logLevel': 'to `debug` while you look for the cause of a failure',
    'cloud.installPackages': 'to false, if you manage all packages yourself',
    'cloud.workers': 'to leave processor cores to other programs',
    'cloud.configFolder': 'to mount the files with credentials into a container',
    'cloud.peers': 'to form a cluster without `pileus join`, as in a StatefulSet',
    'cloud.peerSecretFile': 'together with `cloud.peers`',
    'cloud.drainAfterMs': 'when machines are often down for longer, and then return',
    'state.url': 'to keep the database in a PostgreSQL server of your own',
  },
  'Disks and repair': {
    'cloud.replicas': 'before the first start, for a fixed number of replicas',
    'storage.reserveBytes': 'when other programs need space on the same file system',
    'storage.indexFolder': 'when a machine with hard disks also has an SSD',
    'storage.indexTablesMax': "when a device's index grows beyond 4 GiB",
    'storage.diskHungMs': 'for disks that stall in normal use, such as SMR disks',
    'storage.diskSlowMs': 'together with `storage.diskHungMs`',
    'replicator.copyBytesPerSecond': 'when repair or a ring change saturates the network',
    'replicator.reclaim': 'to `report`, to keep all data while you investigate a loss',
    'replicator.reclaimShareMax': 'when garbage collection has paused after an intended deletion',
    'replicator.enabled': 'to false only for a diagnosis, because nothing is repaired meanwhile',
  },
  'Object storage': {
    's3.region': 'when clients expect a certain region name',
    's3.baseDomains': 'when clients cannot use path-style addressing',
    's3.websiteDomains': 'to give each website a host name',
    's3.corsOrigins': 'when a web application uses many buckets',
    's3.followsMinio': "when applications rely on MinIO's deviations from Amazon S3",
    's3.staleUploadMs': 'when abandoned uploads take up space',
    's3.notificationTargets': "to define the targets in a container's variables",
    's3.notificationsMax': 'when a receiver may be down for long',
    'proxy.compression': 'to false, when processor time is scarcer than space',
    'proxy.erasurePolicies': 'to let users choose an erasure code',
    'proxy.classPolicies': 'to erasure-code the objects of a storage class',
    'swift.encryption': 'to encrypt every object that Swift clients write',
    'swift.storageDomains': "to give Swift's static websites host names",
    'swift.syncRealms': 'to sync containers with another Swift cluster',
    'swift.accountManagement': 'to delete whole Swift accounts',
  },
  Volumes: {
    'gateway.cacheBytes': 'when many clients read the same blocks, and memory is free',
    'gateway.nbdTls': 'to `required` once all NBD clients use TLS',
    'gateway.nbdMultiConn': 'for a client that needs several connections to one volume',
    'gateway.writeThrough': 'to `always` if you forward the local NBD socket to another machine',
    'gateway.iscsiPort': 'for initiators that know only the standard port',
    'shares.smbPort': 'if the machine runs another SMB server',
    'shares.nfsPort': 'if the machine runs another NFS server',
    'volume.restorableMs': 'to have more time to undo a deletion',
    'volume.mirrorIntervalMs': 'to lose fewer writes in a failover, or to send less often',
  },
  'Users and records': {
    'identity.tokenLifetimeS': 'when your rules ask for shorter logins',
    'identity.lockoutFailuresMax': 'to lock an account after wrong passwords',
    'identity.passwordRegex': 'when your rules prescribe the length or form of passwords',
    'identity.administratorsNeedSecondFactor': 'when the dashboard is reachable from the internet',
    'identity.federationAudience': 'when programs log in with tokens of single sign-on',
    's3.openIdProviders': 'to issue temporary S3 keys for OpenID tokens',
    'swift.operatorRoles': 'when your directory has other names for its roles',
    'api.requestsPerSecondMax': 'when legitimate automation gets 429',
    'journal.auditKeepDays': 'when your rules prescribe another period',
    'proxy.requestLogKeepMs': 'when your rules prescribe another period',
    'proxy.requestLogBytesMax': 'when the request log does not reach back far enough',
  },
  'Servers and images': {
    'compute.memoryPercent': 'to overcommit memory',
    'compute.reservedMemoryMib': 'when the host also stores data or runs other programs',
    'compute.reclaimAfterMs': 'so that `openstack server delete` can be undone',
    'compute.accelerator': 'to `kvm`, to fail instead of emulating slowly',
    'compute.cpuMode': 'to migrate servers between hosts with different processors',
    'compute.cpuModels': 'together with `compute.cpuMode`',
    'compute.hosts': 'to try migration on one machine',
    'compute.memberContainers': 'to let project members run containers',
    'compute.hypervisor': 'to run servers through libvirt',
    'compute.drivers': 'when a host runs several kinds of server',
    'compute.libvirtUri': 'for Xen or ESXi',
    'compute.esxPasswordFile': 'for ESXi',
    'compute.esxDatastore': 'for ESXi',
    'compute.esxPortGroups': 'for ESXi',
    'image.projectBytesMax': 'before you admit tenants whom you do not trust',
    'image.registries': 'to let users import container images',
    'image.webDownloadHosts': 'to import images from a host in your own network',
    'orchestration.templateHosts': 'to let stacks fetch templates from the web',
    'alarm.actionHosts': 'to let alarms call a host in your own network',
    'metering.remoteWriteUrl': "to send the tenants' metrics to your own Prometheus",
    'metering.remoteWriteToken': 'when that receiver asks for a token',
  },
  Networks: {
    'network.outsideAccess': 'when servers need the internet',
    'network.guestRanges': 'when servers need machines in your local network',
    'network.guestPorts': 'when servers need a service of the host, such as S3',
    'network.dnsServers': "when servers cannot use the host's resolvers",
    'network.externalRange': 'before the first start, to choose the floating IPs',
    'network.physicalNetworks': 'to connect servers to your own LAN or VLANs',
    'network.vlanRanges': 'to give the networks of projects VLANs',
    'network.tenantNetworkType': 'to `vlan`, together with `network.vlanRanges`',
    'network.tunnelNic': 'when you add compute hosts that are not members',
    'network.backend': 'to `none`, to test clients of the API without root',
  },
};

type Values = Readonly<Record<string, Readonly<Record<string, Written>>>>;

/** Of `written`, the operator's settings and the settings that a file or a variable has set. */
export function shownSettings(written: Values, given: ReadonlySet<string>): Values {
  const shown = given.union(new Set(Object.values(operatorSettings).flatMap(Object.keys)));
  const sections = Object.entries(written).flatMap(([section, values]) => {
    const own = Object.entries(values).filter(([name]) => shown.has(`${section}.${name}`));
    return own.length === 0 ? [] : [[section, Object.fromEntries(own)]];
  });
  return Object.fromEntries(sections);
}
