/**
 * etcd's peer URLs after members have moved (membership/members/DESIGN.md). The URLs are part of
 * its Raft state, so only a quorum can change them. Until then, `peer-proxy.ts` leads each URL to
 * its member's address.
 */
import {
  type AddressedMember,
  type EtcdMember,
  findEtcdMember,
  type ManagedDatabasePlan,
  urlOf,
} from './plan.ts';

type Plan = Pick<ManagedDatabasePlan, 'etcd'>;

/**
 * An address that only the proxy resolves (RFC 6761), for a member whose old address another member
 * needs.
 */
export const parkedAddress = ({ id }: Pick<AddressedMember, 'id'>) => ({
  host: `${id}.moved.invalid`,
  portBase: 8080,
});

export const hasOutdatedUrl = ({ etcd }: Plan, member: AddressedMember): boolean =>
  (findEtcdMember(etcd, member)?.url ?? urlOf(member, 'etcdPeer')) !== urlOf(member, 'etcdPeer');

/** Whether etcd still knows another member at this member's address. */
export const isAtUrlOfAnother = ({ etcd }: Plan, member: AddressedMember): boolean =>
  etcd.some((one) => one.url === urlOf(member, 'etcdPeer') && one !== findEtcdMember(etcd, member));

/** The member that etcd means by `url`. */
export function findPeerAt<T extends AddressedMember>(
  { etcd }: Plan,
  members: readonly T[],
  url: string,
): T | undefined {
  return (
    members.find((member) => findEtcdMember(etcd, member)?.url === url) ??
    members.find((one) => [one, parkedAddress(one)].some((at) => urlOf(at, 'etcdPeer') === url))
  );
}

/**
 * The names in a member's peer certificate. Raft does not check whom a message is for, so a member
 * must not pass for the member whose address it has taken.
 */
export function peerNames(plan: Plan, self: AddressedMember): string[] {
  const url = findEtcdMember(plan.etcd, self)?.url;
  const listed = url === undefined ? [] : [new URL(url).hostname.replace(/^\[|\]$/g, '')];
  const current = isAtUrlOfAnother(plan, self) ? [] : [self.host];
  return [...new Set([parkedAddress(self).host, ...current, ...listed])].sort();
}

/** Gives each of etcd's members the ID of the member that runs it, if there is one. */
export function withMemberIds<T extends EtcdMember>(
  listed: readonly T[],
  plan: Plan,
  members: readonly AddressedMember[],
): T[] {
  const plannedAs = ({ name }: EtcdMember) => plan.etcd.find((one) => one.name === name);
  const ownerOf = (entry: EtcdMember) =>
    members.find(({ id }) => id === plannedAs(entry)?.memberId);
  const free = new Set(members.filter((one) => !listed.some((entry) => ownerOf(entry) === one)));
  return listed.map((entry) => {
    const isAtEntry = (at: AddressedMember['movedFrom']) =>
      at !== undefined && urlOf(at, 'etcdPeer') === entry.url;
    const owner =
      ownerOf(entry) ??
      [...free].find(({ movedFrom }) => plannedAs(entry) !== undefined && isAtEntry(movedFrom)) ??
      [...free].find(isAtEntry);
    if (owner === undefined) return entry;
    free.delete(owner);
    return { ...entry, memberId: owner.id };
  });
}

/**
 * The next change of a peer URL. Two members cannot share a URL, so in a swap one member is parked.
 */
export function planEtcdMove<T extends EtcdMember>(
  listed: readonly T[],
  reachable: readonly AddressedMember[],
): { readonly entry: T; readonly url: string } | undefined {
  const moves = reachable.flatMap((member) => {
    const [entry, url] = [findEtcdMember(listed, member), urlOf(member, 'etcdPeer')];
    if (entry === undefined || entry.url === url) return [];
    return { entry, url, holder: listed.find((one) => one.url === url) };
  });
  const possible = moves.find(({ holder }) => holder === undefined);
  if (possible !== undefined) return { entry: possible.entry, url: possible.url };
  // A holder without a member is removed instead.
  for (const { holder } of moves)
    if (holder?.memberId !== undefined)
      return { entry: holder, url: urlOf(parkedAddress({ id: holder.memberId }), 'etcdPeer') };
  return undefined;
}
