/** Nova's legacy extension list, which older clients check. Unimplemented ones are omitted. */
import type { Route } from '#core/api';
import { type ComputeCaller, compute, parameter } from '../caller.ts';
import { missing } from '../failures.ts';
import type { View } from './servers/server-views.ts';

const regular = [
  'os-admin-actions',
  'os-admin-password',
  'os-aggregates',
  'os-assisted-volume-snapshots',
  'os-attach-interfaces',
  'os-availability-zone',
  'os-block-device-mapping',
  'os-block-device-mapping-v2-boot',
  'os-config-drive',
  'os-console-auth-tokens',
  'os-console-output',
  'os-consoles',
  'os-create-backup',
  'os-deferred-delete',
  'os-evacuate',
  'os-extended-evacuate-find-host',
  'os-extended-floating-ips',
  'os-extended-hypervisors',
  'os-extended-networks',
  'os-extended-quotas',
  'os-extended-rescue-with-image',
  'os-extended-services',
  'os-extended-services-delete',
  'os-extended-status',
  'os-extended-volumes',
  'os-flavor-access',
  'os-flavor-extra-specs',
  'os-flavor-manage',
  'os-flavor-rxtx',
  'os-flavor-swap',
  'os-floating-ip-pools',
  'os-floating-ips',
  'os-hide-server-addresses',
  'os-hosts',
  'os-hypervisor-status',
  'os-hypervisors',
  'os-instance-actions',
  'os-keypairs',
  'os-lock-server',
  'os-migrate-server',
  'os-migrations',
  'os-multiple-create',
  'os-networks',
  'os-pause-server',
  'os-personality',
  'os-rescue',
  'os-security-groups',
  'os-server-diagnostics',
  'os-server-external-events',
  'os-server-group-quotas',
  'os-server-groups',
  'os-server-list-multi-status',
  'os-server-password',
  'os-server-sort-keys',
  'os-server-start-stop',
  'os-services',
  'os-shelve',
  'os-simple-tenant-usage',
  'os-suspend-server',
  'os-used-limits',
  'os-used-limits-for-admin',
  'os-user-data',
  'os-volume-attachment-update',
  'os-volumes',
];
const others: Readonly<Record<string, string>> = {
  NMN: 'Multinic',
  'OS-DCF': 'DiskConfig',
  'OS-EXT-AZ': 'ExtendedAvailabilityZone',
  'OS-EXT-IMG-SIZE': 'ImageSize',
  'OS-EXT-IPS': 'ExtendedIps',
  'OS-EXT-IPS-MAC': 'ExtendedIpsMac',
  'OS-EXT-SRV-ATTR': 'ExtendedServerAttributes',
  'OS-EXT-STS': 'ExtendedStatus',
  'OS-FLV-DISABLED': 'FlavorDisabled',
  'OS-FLV-EXT-DATA': 'FlavorExtraData',
  'OS-SCH-HNT': 'SchedulerHints',
  'OS-SRV-USG': 'ServerUsage',
  'os-access-ips': 'AccessIPs',
  'os-create-server-ext': 'Createserverext',
  'os-instance_usage_audit_log': 'OSInstanceUsageAuditLog',
  'os-preserve-ephemeral-rebuild': 'PreserveEphemeralOnRebuild',
  'os-quota-class-sets': 'QuotaClasses',
  'os-quota-sets': 'Quotas',
  'os-tenant-networks': 'OSTenantNetworks',
};

const nameOf = (alias: string): string =>
  alias
    .replace(/^os-/, '')
    .split('-')
    .map((word) => word.charAt(0).toUpperCase() + word.slice(1))
    .join('');

const extensions = new Map<string, View>(
  [...regular.map((alias) => [alias, nameOf(alias)] as const), ...Object.entries(others)]
    .sort(([one], [other]) => (one < other ? -1 : 1))
    .map(([alias, name]) => [
      alias,
      {
        alias,
        name,
        description: `${name}.`,
        links: [],
        updated: '2014-12-03T00:00:00Z',
        namespace: 'http://docs.openstack.org/compute/ext/fake_xml',
      },
    ]),
);

export function extensionRoutes(): Route<ComputeCaller>[] {
  return [
    compute.get('/extensions', {
      policy: 'os_compute_api:extensions',
      handle: () => ({ body: { extensions: [...extensions.values()] } }),
    }),
    compute.get('/extensions/:alias', {
      policy: 'os_compute_api:extensions',
      handle: (request) => {
        const extension = extensions.get(parameter(request, 'alias'));
        if (extension !== undefined) return { body: { extension } };
        throw missing('The resource could not be found.');
      },
    }),
  ];
}
