/** Decides which members vote in OVN's Raft clusters, and reads what `ovsdb-server` reports. */
import { isIPv6 } from 'node:net';
import { type Static, Type } from 'typebox';

/** `client` and `raft` are offsets from a member's port base. */
export const databases = [
  { name: 'OVN_Northbound', short: 'nb', daemon: 'central', client: 12, raft: 14 },
  { name: 'OVN_Southbound', short: 'sb', daemon: 'south', client: 13, raft: 15 },
] as const;

export type OvnDatabase = (typeof databases)[number];

const Voter = Type.Object({ name: Type.String(), ip: Type.String(), portBase: Type.Integer() });
export type Voter = Static<typeof Voter>;

/** Each rebuild starts a generation (term, serial). Members discard databases of any other. */
export const RaftPlan = Type.Object({
  term: Type.Integer(),
  serial: Type.Integer(),
  voters: Type.Array(Voter),
  /** How often the cluster's CA had been rotated when the databases got theirs. */
  caRotations: Type.Optional(Type.Integer()),
});
export type RaftPlan = Static<typeof RaftPlan>;

const RaftStatus = Type.Object({
  id: Type.String(),
  isConnected: Type.Boolean(),
  isLeader: Type.Boolean(),
  servers: Type.Array(Type.Object({ id: Type.String(), address: Type.String() })),
});
export type RaftStatus = Static<typeof RaftStatus>;

export const RaftState = Type.Object({
  plan: Type.Optional(RaftPlan),
  isSupervised: Type.Boolean(),
  /** By database name, for the servers that answer. */
  status: Type.Record(Type.String(), RaftStatus),
});
export type RaftState = Static<typeof RaftState>;

export const RaftCa = Type.Object({ certificate: Type.String(), key: Type.String() });

export const bracketed = (ip: string): string => (isIPv6(ip) ? `[${ip}]` : ip);

export const addressOf = ({ ip, portBase }: Voter, offset: number): string =>
  `ssl:${bracketed(ip)}:${portBase + offset}`;

export const compareGenerations = (one: RaftPlan, other: RaftPlan): number =>
  one.term - other.term || one.serial - other.serial;

export const isSameGeneration = (one: RaftPlan | undefined, other: RaftPlan): boolean =>
  one !== undefined && compareGenerations(one, other) === 0;

export interface Candidates {
  readonly members: readonly Voter[];
  readonly reachable: ReadonlySet<string>;
  readonly controller: string;
  readonly present: readonly Voter[];
}

/** One, three or five. Voters stay until removed. The controller needs a server, so it votes. */
export function planVoters({ members, reachable, controller, present }: Candidates): Voter[] {
  const count = [5, 3].find((size) => members.length >= size) ?? 1;
  const names = new Set([controller, ...present.map(({ name }) => name)]);
  const chosen = (): Voter[] => members.filter(({ name }) => names.has(name));
  for (const { name } of members)
    if (chosen().length < count && reachable.has(name)) names.add(name);
  return chosen();
}

/** Servers of removed members or lost databases. They count against the majority. */
export function staleServers(
  leader: RaftStatus,
  /** Raft address → the server ID there, if that voter answers. */
  voters: ReadonlyMap<string, string | undefined>,
): string[] {
  return leader.servers
    .filter(({ id, address }) => !voters.has(address) || (voters.get(address) ?? id) !== id)
    .map(({ id }) => id);
}

export function parseRaftStatus(text: string): RaftStatus {
  const isConnected = /^Status: cluster member$/m.test(text) && !/^Leader: unknown$/m.test(text);
  return {
    id: /^Server ID: (\w+)/m.exec(text)?.[1] ?? '',
    isConnected,
    isLeader: isConnected && /^Role: leader$/m.test(text),
    servers: [...text.matchAll(/^ +\w+ \((\w+) at (\S+)\)/gm)].map(([, id = '', address = '']) => ({
      id,
      address,
    })),
  };
}
