/** The sweep's deliberate exceptions, with reasons. `print.ts` lists the unused ones. */
import type { CallerName } from './probe.ts';

export interface Allowance {
  readonly who?: readonly CallerName[];
  readonly what: RegExp;
  /** Limits the exception to this response. */
  readonly says?: RegExp;
  readonly why: string;
}

export const allowed: readonly Allowance[] = [
  {
    what: /^GET (\/|\/v3|\/(baremetal|image|network|key-manager|volume|compute|placement|metric|rating|alarming|load-balancer|orchestration|control)(\/(versions|v[\d.]+)?)?)$/,
    why: 'clients find versions and paths before they log in',
  },
  {
    what: /^GET \/control\/v1\/(regions|replication\/policies)$/,
    who: ['without roles', 'reader', 'other member', 'other manager'],
    says: /^200 /,
    why: "every user may see the regions' names, public addresses and storage policies",
  },
  {
    what: /^GET \/control\/v1\/object-tasks$/,
    who: ['reader', 'other member'],
    says: /^200 {"tasks":\[\]}/,
    why: "it lists only the caller's own tasks",
  },
  {
    what: /^GET \/v3\/(domains|projects)\/:(domain|project)_id(\/tags)?$/,
    who: ['reader', 'other member'],
    why: "one's own project, and the domain that it is in",
  },
  {
    what: /^GET \/network\/v2.0\/(floatingips|qos\/policies)\/:\w+\/\w+$/,
    why: "a list below another project's resource is empty, as for a missing one",
  },
  {
    what: /^GET \/(volume\/v3\/:project_id\/(extensions|resource_filters)|compute\/v2.1\/os-quota-sets\/:project_id\/defaults)$/,
    why: 'the same for all',
  },
  {
    what: /^(POST|PATCH) \/v3\/(users\/:user_id\/credentials\/OS-EC2|credentials(\/:credential_id)?) with references$/,
    why: 'a key opens nothing where its user has no role',
  },
  {
    what: /^POST \/v3\/users\/:user_id\/application_credentials with references$/,
    why: 'it is for the project of its token, whatever else is named',
  },
  {
    what: /^(POST|PUT) \/network\/v2.0\/rbac-policies(\/:id)? with references$/,
    why: 'sharing a network requires the ID of the target project',
  },
  {
    what: /^POST \/volume\/v3\/(:project_id\/)?volumes\/:volume_id\/action$/,
    who: ['reader'],
    says: /^200 {"metadata":/,
    why: 'os-show_image_metadata only reads',
  },
  {
    what: /^POST \/(network\/v2.0\/floatingips|key-manager\/v1\/containers|compute\/v2.1\/servers) with references$/,
    says: /^400/,
    why: 'the reference has the wrong type there, regardless of its owner',
  },
  {
    what: /^POST \/key-manager\/v1\/secrets\/:secret_id\/consumers with references$/,
    why: "a note about who uses one's own secret, by which nothing is looked up",
  },
  {
    what: /^POST \/image\/v2\/images\/:image_id\/members with references$/,
    why: 'sharing an image requires the ID of the project, which may decline it',
  },
  {
    what: /^POST \/compute\/v2.1\/os-keypairs$/,
    why: "key pairs are their users' own, not the project's",
  },
  {
    what: /^(PUT|POST) \/network\/v2.0\/ports(\/:id)? with references$/,
    why: 'a port may name any device; a server has the ports of its own project',
  },
  {
    what: /^POST \/v3\/(projects|users|groups)$/,
    who: ['other manager'],
    why: 'managers make them in their own domain',
  },
  {
    what: /^POST \/compute\/v2.1\/(os-security-groups|os-volumes|os-floating-ips)$/,
    who: ['other member'],
    why: 'older names of what a project makes for itself',
  },
  {
    what: /^(POST|DELETE) \/metric\/v1\/((search\/)?resource\/:resource_type|aggregation\/resource\/.+)( with references)?$/,
    says: /^200 (\[\]|{"deleted":0})/,
    why: "they search only the caller's resources",
  },
  {
    what: /^(GET|POST) \/metric\/prometheus\/(metrics|api\/v1\/(?!write))/,
    who: ['reader', 'other member'],
    why: 'each project sees only its own entries',
  },
  {
    what: /^POST \/metric\/(v1\/prometheus|prometheus\/api\/v1)\/write$/,
    who: ['other member'],
    says: /^400 .*snappy/,
    why: "series of one's own project",
  },
  {
    what: /^POST \/(metric\/v1\/(search|aggregat)|control\/v1\/buckets\/:name\/restore\/preview$)/,
    who: ['reader'],
    why: 'these requests only read',
  },
  {
    what: /^POST \/rating\/v1\/(estimates|rating\/quote)/,
    why: 'prices are the same for all',
  },
  {
    what: /^GET \/rating\/v1\/invoices\/draft\/:month$/,
    who: ['other member', 'reader'],
    says: /Invalid month/,
    why: "a draft of one's own project",
  },
  {
    what: /^POST \/rating\/v1\/budgets$/,
    who: ['other member'],
    why: "budgets of one's own project",
  },
  {
    what: /^POST \/alarming\/v2\/query\/alarms/,
    who: ['reader'],
    why: 'these requests only read',
  },
  {
    what: /^POST \/alarming\/v2\/query\/alarms/,
    says: /^200 \[\]/,
    why: "they search only the caller's alarms",
  },
  {
    what: /^GET \/metric\/v1\/aggregation\/metric$/,
    says: /^200 \[\]/,
    why: 'no metric matches, so the result is empty',
  },
  {
    what: /^POST \/metric\/v1\/batch\/(resources\/)?metrics\/measures( with references)?$/,
    says: /^400 .*Unknown metrics/,
    why: "other projects' metrics appear to be missing",
  },
  {
    what: /^(POST|PATCH) \/metric\/v1\/resource\/:resource_type(\/:resource_id)?( with references)?$/,
    who: ['other member'],
    says: /^(20[01]|409)/,
    why: "resources of one's own project, which name a user as they like",
  },
  {
    what: /^\w+ \/orchestration\/v1\/:project_id\/stacks\/:stack_name(\/\w+)?$/,
    who: ['reader'],
    says: /^302/,
    why: "a redirection to the stack's whole address, where the right is checked",
  },
  {
    what: /^(POST|PUT) \/orchestration\/v1\/:project_id\/software_deployments(\/:deployment_id)? with references$/,
    says: /^400/,
    why: "another project's config is not found, which Heat reports with a 400",
  },
  {
    what: /^POST \/load-balancer\/v2\/lbaas\/loadbalancers( with references)?$/,
    says: /^400 .*Subnet \S+ not found/,
    why: "another project's subnet is not found, which Octavia reports with a 400",
  },
  {
    what: /^S3 DeleteObjects$/,
    why: 'the response lists each key as refused',
  },
  {
    what: /^Swift (POST|PUT) \w+ (bulk-delete|extract-archive=tar)$/,
    why: 'the streamed response lists each name as refused',
  },
  {
    what: /^S3 CreateBucket$/,
    says: /^409/,
    why: 'buckets of all projects share their names',
  },
  {
    what: /^IAM (CreatePolicy|PutUserPolicy|UpdateAssumeRolePolicy)$/,
    who: ['other member'],
    why: "users, roles and policies of one's own project, which have the same names",
  },
  {
    what: /^(IAM (GetCallerIdentity|GetSessionToken)|GET \/control\/v1\/me)$/,
    why: 'about the caller alone',
  },
  {
    what: /^IAM AssumeRoleWithWebIdentity$/,
    says: /^400 .*<Code>MissingParameter</s,
    why: "its credential is the provider's token, without which it is refused",
  },
];

export interface OpenLists {
  readonly why: string;
  readonly who?: readonly CallerName[];
  /** The path suffixes of the lists, by service. */
  readonly lists: Readonly<Record<string, string>>;
}

/** Lists that other users may request. Their content is still checked. */
const openLists: readonly OpenLists[] = [
  {
    why: 'each project sees only its own entries',
    lists: {
      '/image/v2': 'images metadefs/namespaces info/usage',
      '/network/v2.0':
        'networks subnets ports routers floatingips security-groups security-group-rules subnetpools address-scopes ' +
        'address-groups trunks qos/policies rbac-policies network-ip-availabilities',
      '/network/v2.0/fwaas': 'firewall_rules firewall_policies firewall_groups',
      '/network/v2.0/taas': 'tap_services tap_flows tap_alerts',
      '/network/v2.0/vpn':
        'ikepolicies ipsecpolicies endpoint-groups vpnservices ipsec-site-connections remote-users',
      '/key-manager/v1': 'secrets containers orders quotas',
      '/metric/v1': 'metric resource/:resource_type',
      '/rating/v1':
        'report/summary report/total storage/dataframes invoices budgets credits labels',
      '/rating/v2': 'summary dataframes',
      '/alarming/v2': 'alarms quotas',
      '/load-balancer/v2/lbaas': 'loadbalancers listeners pools healthmonitors l7policies quotas',
      '/control/v1': 'operations events search usage credentials',
      '/volume/v3':
        'volume-statistics shares ' +
        'volumes volumes/detail volumes/summary snapshots snapshots/detail attachments attachments/detail backups ' +
        'backups/detail os-volume-transfer os-volume-transfer/detail volume-transfers volume-transfers/detail groups ' +
        'groups/detail group_snapshots group_snapshots/detail consistencygroups consistencygroups/detail cgsnapshots ' +
        'cgsnapshots/detail limits messages',
      '/compute/v2.1':
        'servers servers/detail os-server-groups limits images images/detail os-security-groups os-networks ' +
        'os-tenant-networks os-floating-ips os-volumes os-volumes/detail os-snapshots os-snapshots/detail',
    },
  },
  {
    why: 'each user sees only their own entries',
    lists: {
      '/v3':
        'auth/catalog auth/projects auth/domains auth/system OS-FEDERATION/projects OS-FEDERATION/domains credentials',
      '/compute/v2.1': 'os-keypairs',
    },
  },
  {
    why: 'managers and readers of a domain see what is in it',
    who: ['other manager'],
    lists: { '/v3': 'domains projects users groups roles role_assignments' },
  },
  {
    why: 'catalogs and definitions that are the same for all',
    lists: {
      '/v3': 'regions registered_limits limits limits/model',
      '/image/v2':
        'info/import info/stores metadefs/resource_types schemas/image schemas/images schemas/member schemas/members ' +
        'schemas/task schemas/tasks schemas/metadefs/namespace schemas/metadefs/namespaces schemas/metadefs/object ' +
        'schemas/metadefs/objects schemas/metadefs/property schemas/metadefs/properties schemas/metadefs/tag ' +
        'schemas/metadefs/tags schemas/metadefs/resource_type schemas/metadefs/resource_types',
      '/network/v2.0':
        'extensions flavors service_profiles qos/rule-types agents availability_zones service-providers ' +
        'floatingip_pools floatingip-pools',
      '/key-manager/v1': 'secret-stores secret-stores/global-default transport_keys',
      '/rating/v1': 'price_books info/config info/metrics',
      '/alarming/v2': 'capabilities',
      '/load-balancer/v2/lbaas': 'providers flavors availabilityzones quotas/defaults',
      '/metric/v1': 'archive_policy archive_policy_rule capabilities resource resource_type',
      '/volume/v3': 'extensions os-availability-zone resource_filters types group_types',
      '/compute/v2.1':
        'flavors flavors/detail os-availability-zone extensions os-floating-ip-pools os-hypervisor-types',
    },
  },
];

const listed = openLists.flatMap(({ lists, who }) =>
  Object.entries(lists).flatMap(([service, ends]) =>
    ends.split(' ').map((end) => [`${service}/${end}`, who] as const),
  ),
);
const whoMayList = new Map<string, readonly CallerName[] | undefined>(listed);

/** The volume service has each list at two paths, with and without the project. */
export function mayList(path: string, caller: CallerName): boolean {
  const plain = path.replace('/v3/:project_id/', '/v3/');
  return whoMayList.has(plain) && whoMayList.get(plain)?.includes(caller) !== false;
}
