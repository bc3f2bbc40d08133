/** Commands for flavors, key pairs, server groups, hosts and aggregates. */
import { done, gone, has, lists, listsBy, older, prints, type Step } from './steps.ts';

export const flavors: readonly Step[] = [
  has(
    'flavor create f1 --id 77 --ram 512 --disk 3 --ephemeral 2 --swap 64 --vcpus 2 --rxtx-factor 1.5 --public --property a=b --description d',
    {
      id: '77',
      ram: 512,
      disk: 3,
      'OS-FLV-EXT-DATA:ephemeral': 2,
      swap: 64,
      vcpus: 2,
      rxtx_factor: 1.5,
      'os-flavor-access:is_public': true,
      description: 'd',
      properties: { a: 'b' },
    },
  ),
  has('flavor create f2 --id auto --private --project friends --project-domain Default --ram 64', {
    'os-flavor-access:is_public': false,
  }),
  prints('flavor create f3 --public --project friends', /--project is only allowed with --private/),
  lists('flavor list --private', 'f2'),
  lists('flavor list --all --min-ram 512 --min-disk 3 --limit 1', 'm1.small'),
  lists('flavor list --public --min-ram 100000'),
  lists('flavor list --long --marker 77 --min-ram 512 --min-disk 3 --public --limit 0'),
  ...done(
    'flavor set f2 --project rivals --project-domain Default --property c=d --description e',
    'flavor set f2 --no-property --property x=y',
    'flavor unset f2 --project friends --project-domain Default --property x',
  ),
  has('flavor show f2', { description: 'e', properties: {} }),
  ...done('flavor delete f1 f2'),
];

export const keys: readonly Step[] = [
  has('keypair create k1 --public-key $files/key.pub --type ssh', { name: 'k1', type: 'ssh' }),
  has('keypair create k2 --private-key $files/made.key', { name: 'k2' }),
  has('keypair create k3 --user keeper --user-domain Default --public-key $files/key.pub', {
    name: 'k3',
  }),
  lists('keypair list', 'k1', 'k2'),
  // The client uses `--limit` as its page size.
  lists('keypair list --limit 1', 'k1', 'k2'),
  lists('keypair list --marker k1', 'k2'),
  lists('keypair list --user keeper --user-domain Default', 'k3'),
  // The client's query to the identity service matches all users.
  lists('keypair list --project friends --project-domain Default', 'k1', 'k2', 'k3'),
  prints('keypair show k1 --public-key', /^ssh-ed25519 \S+ me@here$/),
  has('keypair show k3 --user keeper --user-domain Default', { name: 'k3' }),
  // The client's SDK does not send the user.
  prints('keypair delete k3 --user keeper --user-domain Default', /k3 not found/),
  ...done('keypair delete k2 k1'),
];

export const groups: readonly Step[] = [
  has('server group create apart --policy anti-affinity --rule max_server_per_host=2', {
    policy: 'anti-affinity',
    rules: { max_server_per_host: 2 },
  }),
  has('server group create close --policy soft-affinity', { policy: 'soft-affinity' }),
  lists('server group list --all-projects --long', 'apart', 'close'),
  // The client's SDK rejects these parameters.
  prints('server group list --offset 1 --limit 1', /Invalid query params/),
  ...done('server group delete close apart'),
];

export const hosts: readonly Step[] = [
  listsBy('State', 'hypervisor list --long', 'up', 'up'),
  prints('hypervisor list --matching none', /No hypervisor matching 'none'/),
  has('hypervisor list --limit 1', [{ State: 'up' }], 'hypervisor'),
  has('hypervisor list --marker $hypervisor', [{ State: 'up' }]),
  prints('hypervisor list --matching x --limit 1', /--matching is not compatible with/),
  prints('compute service list --service nova-compute -f value -c Host', /^(\S+)/, 'host'),
  has('compute service list --host $host --service nova-compute --long', [
    { Host: '$host', Status: 'enabled', 'Disabled Reason': null, 'Forced Down': false },
  ]),
  ...done('compute service set $host nova-compute --disable --disable-reason tea'),
  ...done('compute service set $host nova-compute --down'),
  has('compute service list --host $host --long', [
    { Status: 'disabled', 'Disabled Reason': 'tea', 'Forced Down': true, State: 'down' },
  ]),
  ...done('compute service set $host nova-compute --up'),
  ...done('compute service set $host nova-compute --enable'),
  ...older([
    listsBy('Zone', 'host list --zone nova', 'nova', 'nova'),
    listsBy('Zone', 'host list --zone none'),
    ...done('host set $host --disable', 'host set $host --enable'),
    prints('host set $host --enable-maintenance', /not implemented|Not supported|HTTP 501/i),
    prints('host set $host --disable-maintenance', /not implemented|Not supported|HTTP 501/i),
    prints('compute agent list --hypervisor xen', /could not be found/),
    prints(
      'compute agent set 1 --agent-version 2 --url http://x --md5hash y',
      /could not be found/,
    ),
  ]),
];

export const aggregates: readonly Step[] = [
  has('aggregate create rack --zone here --property ssd=true', {
    availability_zone: 'here',
    properties: { ssd: 'true' },
  }),
  ...done('aggregate set rack --name shelf --zone there --no-property --property hdd=true'),
  has('aggregate list --long', [
    { Name: 'shelf', 'Availability Zone': 'there', Properties: { hdd: 'true' } },
  ]),
  ...done('aggregate unset shelf --property hdd', 'aggregate delete shelf'),
  gone('aggregate show shelf'),
];
