/**
 * Both sides of `pileus region join`.
 *
 *  1. The newcomer asks identity's home for its name. The home checks that it can reach the
 *     newcomer too.
 *  2. The newcomer stops changing its identity tables and sends them. The home merges them, then
 *     adds the region to the directory.
 *  3. The newcomer stores its former names, then the directory. From here on it follows the home.
 *
 * Until the end of step 3 the newcomer is a cloud of its own. Repeating the command repeats all
 * steps harmlessly.
 */
import { Value } from 'typebox/value';
import { type Clock, Failure, messageOf, type Random, randomHex } from '#common';
import { chooseName, Directory, RegionEntry, regionsMax } from './directory.ts';
import { claimInvitation, type InvitationClaim, parseInvitation } from './invitations.ts';
import type { JoinedRegions } from './joined-regions.ts';
import { Bandwidth } from './link/bandwidth.ts';
import { dialAny } from './link/connection.ts';
import type { CallerAccess } from './link/listener.ts';
import { invitationHeader } from './link/messages.ts';
import { remoteCalls } from './link/remote-calls.ts';
import type { Transport } from './link/transport.ts';
import { checkRelease, type OwnRelease } from './peer-release.ts';
import type { FormerName, IdentityControl } from './region-interfaces.ts';
import type { RegionStore } from './region-store.ts';

export interface JoiningParts {
  readonly transport: Transport;
  readonly release: OwnRelease;
  readonly store: RegionStore;
  readonly regions: JoinedRegions;
  readonly identity: IdentityControl;
  readonly clock: Clock;
  readonly random: Random;
}

interface AdmissionCalls {
  check(name: string | undefined, addresses: readonly string[], release?: string): Promise<string>;
  admit(request: {
    readonly entry: RegionEntry;
    readonly directoryId: string;
    readonly tables: Buffer;
  }): Promise<{ readonly directory: Directory; readonly formerNames: readonly FormerName[] }>;
}

const refusal = (message: string): Failure =>
  new Failure('conflict', 'region-join-refused', message);

export async function joinRegion(
  { transport, store, identity, clock, release }: JoiningParts,
  request: { readonly token: string; readonly name: string | undefined },
): Promise<readonly FormerName[]> {
  const { region, addresses, fingerprint, secret } = parseInvitation(request.token.trim());
  const { self, own, peers } = store;
  if (fingerprint === self.fingerprint)
    throw refusal('The token is from this region. Run pileus region join in the other region');
  if (peers.length > 0)
    throw refusal(
      `Region ${self.name} is already joined with ${peers.map(({ name }) => name).join(', ')}. To add a region, run pileus region invite here and join from there`,
    );
  const headers = { [invitationHeader]: secret };
  const target = { transport, region, fingerprint, own, headers, bandwidth: new Bandwidth(clock) };
  const connection = await dialAny(addresses, target, async () => {});
  const home = remoteCalls<AdmissionCalls>('admission', ({ service, method, args }) =>
    connection.call(`${service}/${method}`, args),
  );
  try {
    const wanted = store.wasJoined ? self.name : request.name;
    const name = await home.check(wanted, self.addresses, release.version);
    const { directory, formerNames } = await home.admit({
      entry: { ...self, name },
      directoryId: store.directory.id,
      tables: await identity.beginJoin(),
    });
    Value.Assert(Directory, directory);
    const admitted = directory.regions.find((entry) => entry.fingerprint === self.fingerprint);
    if (admitted === undefined) throw refusal(`Region ${name} was removed while it joined. Retry`);
    await identity.completeJoin(name, formerNames);
    await store.update(() => ({ selfId: admitted.id, directory, invitations: [] }));
    return formerNames;
  } finally {
    connection.close();
    await identity.endJoin();
  }
}

/** The calls that the holder of an invitation may make. */
export async function admissionAccess(
  parts: JoiningParts,
  claim: InvitationClaim,
): Promise<CallerAccess> {
  const { store, clock } = parts;
  await store.refresh();
  claimInvitation(store.record, claim, clock.nowUs());
  if (store.directory.home.name !== store.self.name)
    throw refusal("Identity's home has moved. Create another token with pileus region invite");
  const calls: AdmissionCalls = {
    check: async (requested, addresses, release) => {
      const name = nameFor(store.directory, claim, requested);
      checkRelease(parts.release, name, release);
      await checkReachable(parts, { name, addresses, fingerprint: claim.fingerprint });
      return name;
    },
    admit: (request) => admit(parts, claim, request),
  };
  return { findService: (name) => (name === 'admission' ? calls : undefined) };
}

function nameFor(
  directory: Directory,
  claim: InvitationClaim,
  requested: string | undefined,
): string {
  const { regions, removed } = directory;
  const known = regions.find(({ fingerprint }) => fingerprint === claim.fingerprint);
  if (known !== undefined) return known.name;
  if (regions.length >= regionsMax)
    throw refusal(`At most ${regionsMax} regions can be joined. Remove one first`);
  const taken = requested === undefined ? [...regions, ...removed] : regions;
  return chooseName(
    requested,
    taken.map(({ name }) => name),
  );
}

async function checkReachable(
  { transport, store, clock }: JoiningParts,
  newcomer: { name: string; addresses: readonly string[]; fingerprint: string },
): Promise<void> {
  const { name: region, addresses, fingerprint } = newcomer;
  const target = {
    transport,
    region,
    fingerprint,
    own: store.own,
    bandwidth: new Bandwidth(clock),
  };
  try {
    (await dialAny(addresses, target, async () => {})).close();
  } catch (error) {
    throw refusal(
      `Region ${store.self.name} cannot connect back to ${addresses.join(', ')}. ${messageOf(error)}. Start this cloud with --host, or give its public address with --address`,
    );
  }
}

async function admit(
  { store, regions, identity, clock, random }: JoiningParts,
  claim: InvitationClaim,
  { entry, directoryId, tables }: Parameters<AdmissionCalls['admit']>[0],
): ReturnType<AdmissionCalls['admit']> {
  Value.Assert(RegionEntry, entry);
  const { fingerprint } = claim;
  const name = nameFor(store.directory, claim, entry.name);
  await store.update((record) => ({ invitations: claimInvitation(record, claim, clock.nowUs()) }));
  const left = store.directory.removed.findLast((gone) => gone.fingerprint === fingerprint);
  const leftAtUs = directoryId === store.directory.id ? (left?.atUs ?? clock.nowUs()) : undefined;
  const known = store.directory.regions.find((region) => region.fingerprint === fingerprint);
  const id = known?.id ?? randomHex(random, 16);
  const admission = { region: name, id, tables, leftAtUs };
  const formerNames = await identity.admit(admission);
  await store.update(({ directory }) => {
    if (directory.regions.some((region) => region.fingerprint === fingerprint)) return {};
    const joinedAtUs = Math.max(
      clock.nowUs(),
      ...directory.regions.map((one) => one.joinedAtUs + 1),
    );
    const added = { ...entry, id, fingerprint, joinedAtUs, name: nameFor(directory, claim, name) };
    return { directory: { ...directory, regions: [...directory.regions, added] } };
  });
  await regions.announce();
  return { directory: store.directory, formerNames };
}
