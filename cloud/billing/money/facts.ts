/** The usage attributes (facts) of each resource kind that price books and estimates may use. */
import type { UsageKind } from '#core/usage';

type FactType = 'number' | 'text' | 'boolean' | 'id' | readonly string[];

const serverStates = [
  ...['building', 'running', 'stopped', 'paused', 'suspended'],
  ...['shelved', 'offloaded', 'soft-deleted'],
];

const factTypes: Readonly<Record<UsageKind, Readonly<Record<string, FactType>>>> = {
  server: {
    flavor: 'text',
    vcpus: 'number',
    memory_mib: 'number',
    disk_gib: 'number',
    ephemeral_gib: 'number',
    state: serverStates,
  },
  volume: { size_gib: 'number', type: 'text' },
  snapshot: { size_gib: 'number' },
  backup: { size_gib: 'number', incremental: 'boolean' },
  image: { size_bytes: 'number' },
  firewall: { ports: 'number' },
  tap: { type: ['service', 'detector', 'flow'] },
  vpn: { type: ['service', 'site-connection', 'remote-user'] },
  'floating-ip': { network: 'id' },
  'load-balancer': { proxied: 'boolean', listeners: 'number' },
  'object-storage': { containers: 'number', objects: 'number', bytes: 'number' },
  'object-traffic': { requests: 'number', incoming_bytes: 'number', outgoing_bytes: 'number' },
  'network-traffic': { incoming_bytes: 'number', outgoing_bytes: 'number' },
};

export const factNames = (kind: UsageKind): readonly string[] => Object.keys(factTypes[kind]);

/** An error message if this kind of resource cannot have this value; otherwise undefined. */
export function factProblem(kind: UsageKind, name: string, value: unknown): string | undefined {
  const type = Object.hasOwn(factTypes[kind], name) ? factTypes[kind][name] : undefined;
  if (type === undefined)
    return `${kind} has no fact ${JSON.stringify(name)}; its facts are ${factNames(kind).join(', ')}`;
  const expected = expectation(type, value);
  return expected && `${name} cannot be ${JSON.stringify(value)}; it is ${expected}`;
}

/** An error message if the fact cannot be a quantity; otherwise undefined. */
export function quantityProblem(kind: UsageKind, name: string): string | undefined {
  const numbers = factNames(kind).filter((one) => factTypes[kind][one] === 'number');
  if (numbers.includes(name)) return undefined;
  const remedy = numbers.length === 0 ? 'omit the quantity' : `use one of ${numbers.join(', ')}`;
  return `${kind} has no quantity ${JSON.stringify(name)}; ${remedy}`;
}

function expectation(type: FactType, value: unknown): string | undefined {
  switch (type) {
    case 'number':
      return Number.isSafeInteger(value) && Number(value) >= 0
        ? undefined
        : 'a whole number, written without quotes';
    case 'text':
      return typeof value === 'string' ? undefined : 'a name, so put it in quotes';
    case 'boolean':
      return typeof value === 'boolean' ? undefined : 'true or false';
    case 'id':
      return typeof value === 'string' && /^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$/.test(value)
        ? undefined
        : 'an ID, not a name';
    default:
      return type.some((one) => one === value) ? undefined : `one of ${type.join(', ')}`;
  }
}
