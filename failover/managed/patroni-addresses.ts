/**
 * Patroni counts an answer from a member's last known URL as that member's vote in an election. A
 * member that has taken the address of another member would vote in that member's name, and a
 * standby that lacks a commit could win. So the member's Patroni starts only when etcd has that URL
 * under no other name.
 */
import { Type } from 'typebox';
import { Value } from 'typebox/value';
import type { Member } from '#membership/members/member';
import type { EngineClient } from './engine-client.ts';
import { parkedAddress } from './etcd-addresses.ts';
import { urlOf } from './plan.ts';

const scope = '/service/pileus/';
const Failsafe = Type.Record(Type.String(), Type.String());
const MemberKey = Type.Object({ api_url: Type.Optional(Type.String()) });

/** False if the call must be repeated. `voter` is a member that runs etcd. */
export async function releaseOwnUrl(
  client: Pick<EngineClient, 'etcdKeys' | 'replaceEtcdKey'>,
  { self, voter }: { readonly self: Member; readonly voter: Member },
): Promise<boolean> {
  const own = `${urlOf(self, 'patroni')}/patroni`;
  const keys = await client.etcdKeys(voter, scope);
  // Such a key expires with its lease, or its member replaces it.
  const isListed = keys.some(
    ({ key, value }) =>
      key.startsWith(`${scope}members/`) &&
      key !== `${scope}members/${self.name}` &&
      Value.Parse(MemberKey, JSON.parse(value)).api_url === own,
  );
  if (isListed) return false;
  const failsafe = keys.find(({ key }) => key === `${scope}failsafe`);
  if (failsafe === undefined) return true;
  const urls = Value.Parse(Failsafe, JSON.parse(failsafe.value));
  const others = Object.keys(urls).filter((name) => name !== self.name && urls[name] === own);
  if (others.length === 0) return true;
  // The names stay, because a member that is not listed may not become the primary.
  for (const name of others)
    urls[name] = `${urlOf(parkedAddress({ id: name }), 'patroni')}/patroni`;
  return await client.replaceEtcdKey(voter, { ...failsafe, value: JSON.stringify(urls) });
}
