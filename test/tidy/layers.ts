/** Who may import whom, as data; docs/house-style.md §2 is the prose. */

/** Layer of each room; a room may import rooms of lower layers only. */
const layerOf: Readonly<Record<string, number>> = {
  common: 0,
  ring: 1,
  wire: 1,
  cluster: 2,
  'storage-node': 3,
  replicator: 3,
  objects: 3,
  proxy: 3,
  'block-gateway': 3,
  'compute-hooks': 3,
  'cloud/identity': 3,
  'cloud/image': 3,
  'cloud/network': 3,
  'cloud/volume': 3,
  'cloud/secret': 3,
  'cloud/baremetal': 3,
  'cloud/orchestration': 3,
  'cloud/metering': 3,
  'cloud/alarm': 3,
  'cloud/balancer': 3,
  'cloud/billing': 3,
  'cloud/control': 3,
  'cloud/recovery': 3,
  'cloud/dashboard': 3,
  membership: 4,
  failover: 5,
  server: 6,
  cli: 7,
};

/** Imports allowed within a layer: S3 and Swift use the object service, and load balancers use networks. */
const over: Readonly<Record<string, string>> = {
  proxy: 'objects',
  'cloud/balancer': 'cloud/network',
  'cloud/dashboard': 'cloud/identity',
};

/** What the cloud's services are made of, by floor: each may import the floors below it and `common`, and only services import it. */
const machinery: Readonly<Record<string, number>> = {
  'cloud/state': 0,
  'cloud/api': 1,
  'cloud/quotas': 1,
  'cloud/usage': 1,
  'cloud/operations': 2,
  'cloud/journal': 2,
};

/** Rooms that may import anything. */
const free = new Set(['test', 'bench', 'tools']);

/** Where rooms are joined, and what speaks to people. */
const joining = new Set(['server', 'cli']);

const isService = (room: string) => room === 'compute-hooks' || room.startsWith('cloud/');

/** The room that a file lies in: each service of `cloud/` is one of its own. */
export function roomOf(path: string): string {
  const [first = '', second = ''] = path.split('/');
  return first === 'cloud' ? `cloud/${second}` : first;
}

/** Why `room` may not import `other`, or undefined when it may. */
export function refusal(
  room: string,
  other: string,
  options: { readonly test: boolean },
): string | undefined {
  // The command line offers the benches as one of its commands.
  if (room === other || free.has(room) || (room === 'cli' && other === 'bench')) return undefined;
  const own = machinery[room] ?? layerOf[room];
  const theirs = machinery[other] ?? layerOf[other];
  if (theirs === undefined || own === undefined)
    return `${other} is no room that ${room} may import`;
  // A test may stand its room on real neighbours.
  if (options.test || over[room] === other) return undefined;
  if (joining.has(room)) return other === 'cli' ? `${room} may not import ${other}` : undefined;
  const may =
    other in machinery
      ? isService(room) && (!(room in machinery) || theirs < own)
      : room in machinery
        ? other === 'common'
        : theirs < own;
  return may ? undefined : `${room} may not import ${other}`;
}
