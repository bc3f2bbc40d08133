/** `openstack server …` and related commands. */
import { done, gone, has, lists, listsBy, older, prints, reaches, type Step } from './steps.ts';

const at = (status: string) => ({ status, 'OS-EXT-STS:task_state': null });
const fast = '--image blank --flavor small';

/** One server with all compatible options, and further servers for the rest. */
const creations: readonly Step[] = [
  prints('keypair create k1 --public-key $files/key.pub -f value -c name', /k1/),
  prints('compute service list --service nova-compute -f value -c Host', /^(\S+)/, 'host'),
  has('security group create guards', { name: 'guards' }),
  has('flavor create roomy --ram 64 --vcpus 1 --disk 1 --swap 512 --ephemeral 2', {}),
  has(
    'server create uno --image blank --flavor roomy --network red --password secret9 --security-group guards --key-name k1 --property a=b --description d --user-data $files/script --hint x=y --use-config-drive --tag t --hostname host1 --availability-zone nova --min 1 --max 1 --swap 256 --ephemeral size=1,format=ext4 --ephemeral size=1 --wait',
    { name: 'uno', status: 'ACTIVE', config_drive: 'True', key_name: 'k1', tags: ['t'] },
    'uno',
  ),
  has('server show uno', {
    properties: { a: 'b' },
    description: 'd',
    'OS-EXT-SRV-ATTR:hostname': 'host1',
    'OS-EXT-AZ:availability_zone': 'nova',
  }),
  ...older([
    has(`server create old ${fast} --network red --no-config-drive --file /etc/motd=$files/text`, {
      name: 'old',
    }),
  ]),
  has('port create leg --network red', { name: 'leg' }, 'leg'),
  has(
    `server create six --flavor small --image-property disk_format=raw --boot-from-volume 1 --port leg --nic net-id=red,v4-fixed-ip=10.9.0.50,tag=n --host $host --config-drive True`,
    { name: 'six' },
  ),
  has('volume create root --image blank --size 1', { name: 'root' }, 'root'),
  reaches('volume show root', { status: 'available' }),
  has('volume snapshot create --volume root rootsnap', { name: 'rootsnap' }, 'rootsnap'),
  reaches('volume snapshot show rootsnap', { status: 'available' }),
  has('server create seven --flavor small --nic none --volume root --hypervisor-hostname $host', {
    name: 'seven',
  }),
  has(
    'server create eight --flavor small --nic none --snapshot rootsnap --block-device-mapping vdb=rootsnap:snapshot:1:true',
    { name: 'eight' },
  ),
  has(
    `server create nine ${fast} --nic none --block-device source_type=blank,destination_type=volume,volume_size=1,delete_on_termination=true,tag=disk`,
    { name: 'nine' },
  ),
  prints(`server create bad ${fast} --nic none --swap 10`, /Swap drive requested is larger/),
  prints(`server create bad ${fast} --nic none --trusted-image-cert c1`, /not implemented/),
  ...['old', 'six', 'seven', 'eight', 'nine'].map((name) =>
    reaches(`server show ${name}`, at('ACTIVE')),
  ),
  has('server volume list six', [{ Device: '/dev/vda' }]),
  ...done('server delete --all-projects --wait old six seven eight', 'server delete nine --force'),
  gone('server show nine'),
  ...done('volume delete --purge root'),
];

const listed: readonly Step[] = [
  ...[
    ...['--ip 10.9.0', '--name ^un', '--status ACTIVE', '--flavor roomy', '--image blank'],
    ...['--all-projects', '--project admin --project-domain Default', '--long', '-n'],
    ...['--user admin --user-domain Default', '--availability-zone nova', '--key-name k1'],
    ...['--config-drive', '--vm-state active', '--power-state running', '--no-name-lookup'],
    ...['--name-lookup-one-by-one', '--limit 1', '--unlocked', '--tags t', '--not-tags u'],
    ...['--instance-name uno'],
  ].map((by) => lists(`server list ${by}`, 'uno')),
  ...[
    ...['--ip 10.8.0', '--ip6 fd', '--name nobody', '--status SHUTOFF', '--flavor more'],
    ...['--host nowhere', '--project friends', '--user keeper', '--availability-zone none'],
    ...['--key-name k9', '--no-config-drive', '--vm-state stopped', '--power-state shutdown'],
    ...['--task-state rebuilding', '--locked', '--tags u', '--not-tags t', '--progress 50'],
    ...['--changes-since 2099-01-01T00:00:00Z', '--changes-before 2020-01-01T00:00:00Z'],
    ...['--reservation-id r-none', '--marker uno'],
  ].map((by) => lists(`server list ${by}`)),
  prints('server list --deleted -f value -c Name', /^old$/m),
  prints('server list --changes-since 2020-01-01T00:00:00Z -f value -c Name', /^old$/m),
];

const changed: readonly Step[] = [
  ...done(
    'server set uno --name due --property c=d --description e --tag u --hostname host2 --password x1',
    'server set due --no-password',
    'server unset due --property a --property c --tag t --description',
    'server set due --name uno --state active',
  ),
  has('server show uno', { 'OS-EXT-SRV-ATTR:hostname': 'host2', tags: ['u'], properties: {} }),
  has('server show uno --diagnostics', {}),
  has('server show uno --topology', {}),
  prints('server reboot uno --soft --wait', /^Complete$/),
  prints('server reboot uno --hard --wait', /^Complete$/),
  prints('console log show uno --lines 1', /./),
  prints('console url show uno --novnc', /http.*token/),
  prints('console url show uno --serial', /ws:.*token/),
  ...['--spice', '--rdp', '--mks', '--xvpvnc'].map((kind) =>
    prints(`console url show uno ${kind}`, /Unavailable console type/),
  ),
  has('server image create uno --name im --property os_x=y --wait', { name: 'im' }),
  prints('image show im -f value -c properties', /os_x/),
  reaches('server show uno', at('ACTIVE')),
  has('server backup create uno --name ba --type weekly --rotate 1 --wait', { name: 'ba' }),
  reaches('server show uno', at('ACTIVE')),
  ...done('image delete im ba'),
  has(
    'server rebuild uno --image blank --name uno --password y2 --property e=f --description g --key-name k1 --user-data $files/script --hostname host3 --no-preserve-ephemeral --wait',
    { properties: { e: 'f' }, description: 'g' },
  ),
  has('server rebuild uno --no-key-name --no-user-data --wait', {}),
  prints('server rebuild uno --preserve-ephemeral', /does not support preserving ephemeral/),
  has('server show uno', { key_name: null, 'OS-EXT-SRV-ATTR:hostname': 'host3' }),
  prints('server rebuild uno --trusted-image-cert c1', /not implemented/),
  has('server rebuild uno --no-trusted-image-certs --wait', {}),
  ...done('server rescue uno --image blank --password z3'),
  reaches('server show uno', at('RESCUE')),
  ...done('server unrescue uno'),
  reaches('server show uno', at('ACTIVE')),
];

const parts: readonly Step[] = [
  has('server event list uno --long --limit 1', [{}], 'event'),
  prints('server event list uno --changes-since 2099-01-01T00:00:00Z -f value', /^$/),
  prints('server event list uno --changes-before 2020-01-01T00:00:00Z -f value', /^$/),
  prints('server event list uno --marker none -f value', /marker|not found/),
  has('volume create data --size 1', {}, 'data'),
  reaches('volume show data', { status: 'available' }),
  has('server add volume uno data --device /dev/vdx --tag t --enable-delete-on-termination', {
    'Delete On Termination': true,
    Tag: 't',
  }),
  reaches('volume show data', { status: 'in-use' }),
  ...done('server remove volume uno data'),
  reaches('volume show data', { status: 'available' }),
  has('server add volume uno data --disable-delete-on-termination', {
    'Delete On Termination': false,
  }),
  reaches('volume show data', { status: 'in-use' }),
  ...done('server add network uno red --tag n'),
  has('port create leg2 --network red', {}, 'leg2'),
  ...done('server add port uno leg2 --tag p'),
  has('server add fixed ip uno red --fixed-ip-address 10.9.0.88 --tag f', {}),
  prints('floating ip create public -f value -c floating_ip_address', /^(\S+)$/, 'ip'),
  ...done('server add floating ip uno $ip --fixed-ip-address 10.9.0.88'),
  listsBy('Fixed IP Address', 'floating ip list --floating-ip-address $ip', '10.9.0.88'),
  ...done('server remove floating ip uno $ip', 'floating ip delete $ip'),
  ...done('server lock uno --reason tea', 'server unlock uno'),
];

const moved: readonly Step[] = [
  ...done(
    'server shelve uno --offload --wait',
    'server unshelve uno --availability-zone nova --wait',
  ),
  ...done('server stop uno --all-projects'),
  reaches('server show uno', at('SHUTOFF')),
  ...done('server start uno --all-projects'),
  reaches('server show uno', at('ACTIVE')),
  prints('server resize uno --flavor more --wait', /^Complete$/),
  prints('server resize uno --revert', /deprecated/),
  reaches('server show uno', at('ACTIVE')),
  prints('server resize uno --flavor more --wait', /^Complete$/),
  prints('server resize uno --confirm', /deprecated/),
  reaches('server show uno', at('ACTIVE')),
  // Options of older microversions. The client warns and ignores them.
  prints(
    'server migrate uno --live-migration --disk-overcommit --wait',
    /^Complete\n.*only supported/,
  ),
  prints('server migrate uno --live-migration --host nowhere', /Compute host nowhere could not/),
  prints(
    'server migrate uno --live-migration --shared-migration --no-disk-overcommit --wait',
    /^Complete/,
  ),
  prints('server migrate uno --live-migration --block-migration', /is on shared storage/),
  reaches('server show uno', at('ACTIVE')),
  has('server migration list --server uno --type resize --status confirmed', [{}], 'move'),
  prints('server migration list --host $host -f value', /./),
  prints('server migration list --limit 1 -f value', /./),
  prints('server migration list --marker none', /marker|not found/),
  prints('server migration list --changes-since 2099-01-01T00:00:00Z -f value', /^$/),
  prints('server migration list --changes-before 2020-01-01T00:00:00Z -f value', /^$/),
  prints('server migration list --project friends --project-domain Default -f value', /^$/),
  prints('server migration list --user keeper --user-domain Default -f value', /^$/),
  prints('server evacuate uno --host nowhere --password p', /Compute host nowhere not found/),
  ...older([prints('server evacuate uno --shared-storage --wait', /is still in use/)]),
  prints('usage list --start 2020-01-01 --end 2099-01-01 -f value -c Servers', /'name': 'uno'/),
  prints(
    'usage show --project admin --start 2020-01-01 --end 2099-01-01 -f value',
    /'name': 'uno'/,
  ),
  ...done('server delete uno --wait'),
  gone('server show uno'),
  ...done('volume delete data', 'port delete leg2'),
];

export const servers: readonly Step[] = [...creations, ...listed, ...changed, ...parts, ...moved];
