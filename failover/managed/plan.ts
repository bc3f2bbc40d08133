/** The plan: which members run PostgreSQL and vote in etcd (docs/formats/database-plan.md). */
import { isIPv6 } from 'node:net';
import { type Static, Type } from 'typebox';
import { Value } from 'typebox/value';
import { Failure } from '#common';
import type { Member } from '#membership/members/member';

const EtcdMember = Type.Object({
  name: Type.String({ pattern: '^[a-z0-9]+$' }),
  url: Type.String(),
  isLearner: Type.Boolean(),
  /** The member that runs this etcd. Release 0.3 identifies that member by the URL alone. */
  memberId: Type.Optional(Type.String()),
});
export type EtcdMember = Static<typeof EtcdMember>;

const ManagedDatabasePlan = Type.Object({
  format: Type.Literal('pileus-database-plan'),
  version: Type.Literal(1),
  /** Changes at each creation, restore or recovery. Members discard data of other generations. */
  generation: Type.String(),
  /** The term of the migration. A later controller voids the plan unless it was published. */
  migratedInTerm: Type.Optional(Type.Integer()),
  /** Set by a recovery: the old generation, whose data the recovering member keeps. */
  inherits: Type.Optional(Type.String()),
  major: Type.Integer(),
  /**
   * The database has a CA of its own: etcd and Patroni admit every certificate of their CA, and the
   * cluster CA also signs for storage nodes and compute hosts.
   */
  authority: Type.Object({ certificate: Type.String(), key: Type.String() }),
  /** The number of the last rotation of the cluster's CA that has replaced `authority`. */
  rotation: Type.Optional(Type.Integer()),
  /** IDs of the members that run PostgreSQL. */
  replicas: Type.Array(Type.String()),
  etcd: Type.Array(EtcdMember),
});
export type ManagedDatabasePlan = Static<typeof ManagedDatabasePlan>;

export function parsePlan(document: unknown): ManagedDatabasePlan {
  if (Value.Check(ManagedDatabasePlan, document)) return document;
  throw new Failure(
    'corrupt',
    'database-plan-unreadable',
    'The database plan has an unknown format. Start the version of Pileus that the other members run',
  );
}

export const portOffsets = { postgres: 4, patroni: 5, etcd: 6, etcdPeer: 11 } as const;
type Listener = keyof typeof portOffsets;
type MemberAddress = Pick<Member, 'host' | 'portBase'>;
export type AddressedMember = Pick<Member, 'id' | 'host' | 'portBase' | 'movedFrom'>;

export const endpointOf = ({ host, portBase }: MemberAddress, listener: Listener): string =>
  `${isIPv6(host) ? `[${host}]` : host}:${portBase + portOffsets[listener]}`;

export const urlOf = (member: MemberAddress, listener: Listener): string =>
  `https://${endpointOf(member, listener)}`;

export function findEtcdMember<T extends EtcdMember>(
  etcd: readonly T[],
  member: AddressedMember,
): T | undefined {
  const findAt = (address: MemberAddress) =>
    etcd.find(({ url, memberId }) => memberId === undefined && url === urlOf(address, 'etcdPeer'));
  return (
    etcd.find(({ memberId }) => memberId === member.id) ??
    findAt(member.movedFrom ?? member) ??
    findAt(member)
  );
}

export const isVoter = (plan: ManagedDatabasePlan, member: AddressedMember): boolean =>
  findEtcdMember(plan.etcd, member)?.isLearner === false;

export interface ReplicaCandidate extends Pick<Member, 'id' | 'zone'> {
  readonly isPrimary: boolean;
  readonly isReplica: boolean;
  /** Unreachable for long enough to be replaced. */
  readonly isGone: boolean;
}

/**
 * Chooses up to three replicas, or five with five or more members, in as many zones as possible.
 * Returns their IDs, the primary's first.
 */
export function planReplicas(members: readonly ReplicaCandidate[]): string[] {
  const count = members.length >= 5 ? 5 : Math.min(members.length, 3);
  const chosen = members.filter((member) => member.isPrimary);
  const cost = ({ zone, isGone, isReplica }: ReplicaCandidate) =>
    100 * Number(isGone) +
    2 * chosen.filter((other) => other.zone === zone).length +
    Number(!isReplica);
  while (chosen.length < count)
    chosen.push(
      ...members
        .filter((one) => !chosen.includes(one))
        .sort((a, b) => cost(a) - cost(b))
        .slice(0, 1),
    );
  return chosen.map(({ id }) => id);
}

export interface DesiredVoter {
  readonly url: string;
  /** Reachable, with the programs installed. */
  readonly isReady: boolean;
  /**
   * The member's etcd was started once and has lost its Raft log, so it must not vote under its old
   * identity.
   */
  readonly hasLostData: boolean;
}

export interface EtcdChange {
  readonly action: 'add' | 'promote' | 'remove';
  readonly url: string;
}

/**
 * One change at a time: etcd 3.4 allows a single learner, and adds no member while a member is
 * dead.
 */
export function planEtcdChange(
  present: readonly EtcdMember[],
  desired: readonly DesiredVoter[],
  isAlive: (url: string) => boolean,
): EtcdChange | undefined {
  const deadFirst = present.toSorted((a, b) => Number(isAlive(a.url)) - Number(isAlive(b.url)));
  const surplus = deadFirst.find(
    ({ url }) => desired.find((voter) => voter.url === url)?.hasLostData !== false,
  );
  if (surplus !== undefined) return { action: 'remove', url: surplus.url };
  // Two voters fail when either voter fails, so the second is promoted only when the third can
  // follow.
  if (desired.filter(({ isReady }) => isReady).length < 3) return undefined;
  const learner = present.find(({ isLearner }) => isLearner);
  if (learner !== undefined) return { action: 'promote', url: learner.url };
  const next = desired.find(
    ({ url, isReady }) => isReady && !present.some((one) => one.url === url),
  );
  return next && { action: 'add', url: next.url };
}
