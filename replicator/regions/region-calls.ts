/** The calls behind `pileus region`. */

import { Failure, isFailure, isoSeconds, KeyedLocks, pollUntil } from '#common';
import { regionsBehind } from './access-wait.ts';
import type { RegionArguments, RegionHandlers } from './call-table.ts';
import { chooseName, withHome, withoutRegions } from './directory.ts';
import { createInvitation } from './invitations.ts';
import { type JoiningParts, joinRegion } from './joining.ts';
import { regionStatuses } from './region-report.ts';
import type { JoinedRegionStatus, RegionJoined, RegionRemoved } from './region-status.ts';
import { waitForRegions } from './region-wait.ts';
import { Verification, type VerificationParts } from './verification.ts';

export interface RegionCallParts extends JoiningParts, VerificationParts {
  /** Resolves when the roles are open and the region port listens. */
  ready(): Promise<void>;
}

/** The calls that the commands make to other regions. */
interface OperatorCalls {
  invite(): Promise<string>;
  handOverIdentity(region: string): Promise<void>;
  /** Resolves when all regions have the writes that the called region has acknowledged so far. */
  drain(): Promise<void>;
}

const pollMs = 100;
const drainSeconds = 60;
const joinMsMax = 60_000;

export function regionCalls(parts: RegionCallParts): RegionHandlers {
  const { store, regions, identity } = parts;
  const locks = new KeyedLocks();
  const verification = new Verification(parts);
  const own: OperatorCalls = {
    invite: () => createInvitation(store, parts),
    handOverIdentity: (region) => identity.handOver(region),
    drain: () => waitForRegions(parts, { timeoutS: drainSeconds }),
  };
  regions.offer('operator', () => own);
  const at = (region: string): OperatorCalls =>
    region === store.self.name ? own : regions.of(region, 'operator', { urgent: true });
  const status = async (): Promise<JoinedRegionStatus[]> => {
    await regions.lag.poll();
    return regionStatuses(parts);
  };
  return {
    'region-status': status,
    'region-invite': async (args) => {
      await prepare(parts, args);
      return { region: store.self.name, token: await at(store.directory.home.name).invite() };
    },
    'region-join': (args) => locks.within('join', () => join(parts, args)),
    'region-wait': async (args, report) => {
      await waitForRegions(parts, args, report);
      return regionStatuses(parts);
    },
    'region-behind-list': () => regionsBehind(parts),
    'region-verify': async (args, report) => {
      await parts.ready();
      return verification.verify(args, report);
    },
    'region-set': async (args) => {
      await set(parts, args, at);
      return status();
    },
    'region-remove': (args, report) =>
      remove(parts, args, { at, verify: () => verification.requireHandedOver(args.name, report) }),
  };
}

const invalid = (message: string): Failure => new Failure('invalid', 'bad-arguments', message);

/** Applies `--name` and `--address`. */
async function prepare(
  parts: RegionCallParts,
  args: RegionArguments<'region-invite'>,
): Promise<void> {
  const { store } = parts;
  await store.refresh();
  await parts.ready();
  if (args.name !== undefined && args.name !== store.self.name) {
    if (store.wasJoined)
      throw invalid(
        `This region is named ${store.self.name} and cannot be renamed. Leave out --name`,
      );
    const name = chooseName(args.name, []);
    await store.update(({ directory }) => ({
      directory: { ...withHome(directory, name), regions: [{ ...store.self, name }] },
    }));
  }
  if (args.addresses !== undefined) await setAddresses(parts, args.addresses);
}

async function setAddresses({ store }: RegionCallParts, addresses: string[]): Promise<void> {
  for (const address of addresses) {
    const url = URL.parse(`tcp://${address}`);
    if (url?.host !== address || Number(url.port) === 0)
      throw invalid(
        `Invalid address ${JSON.stringify(address)}. Use HOST:PORT, as in paris.example.org:8096`,
      );
  }
  await store.update(() => ({ hasFixedAddresses: true }));
  await store.updateSelf(() => ({ addresses }));
}

async function join(
  parts: RegionCallParts,
  args: RegionArguments<'region-join'>,
): Promise<RegionJoined> {
  const { store, identity, regions, clock } = parts;
  await prepare(parts, args);
  const formerNames = await joinRegion(parts, { token: args.token, name: args.name });
  await parts.ready();
  const home = store.directory.home.name;
  const isFollowing = await pollUntil(
    { clock, everyMs: pollMs, limitMs: joinMsMax },
    () => regions.isReachable(home) && identity.isFollowing(),
  );
  const message = `Region ${store.self.name} has joined, but has not received the users of ${home} yet. See pileus region status there`;
  if (!isFollowing) throw new Failure('busy', 'region-behind', message);
  const renamed = formerNames
    .filter(({ kind }) => kind !== 'role')
    .map(({ kind, name, new_name }) => ({ kind, from: name, to: new_name }));
  return { region: store.self.name, identity_home: home, renamed };
}

async function set(
  parts: RegionCallParts,
  { name, bytesPerSecond, addresses, identityHome, force }: RegionArguments<'region-set'>,
  at: (region: string) => OperatorCalls,
): Promise<void> {
  const { store, regions } = parts;
  const isLocal = store.get(name) === store.self;
  if (bytesPerSecond === undefined && addresses === undefined && identityHome !== true)
    throw invalid('Nothing to change. Give --bandwidth, --address or --identity-home');
  if (bytesPerSecond !== undefined && isLocal)
    throw invalid(`${name} is the local region. Name the region that the limited traffic goes to`);
  if (force === true && identityHome !== true) throw invalid('--force needs --identity-home');
  if ((addresses !== undefined || force === true) && !isLocal)
    throw invalid(`--address and --force apply to the local region. Run the command in ${name}`);
  if (bytesPerSecond !== undefined)
    await store.update(({ limits }) => ({
      limits: [
        ...limits.filter(({ region }) => region !== name),
        ...(bytesPerSecond === null ? [] : [{ region: name, bytesPerSecond }]),
      ],
    }));
  if (addresses !== undefined) await setAddresses(parts, addresses);
  const home = store.directory.home.name;
  if (force === true)
    await store.update(({ directory }) => ({ directory: withHome(directory, name) }));
  else if (identityHome === true && home !== name)
    await orRemedy(
      at(home).handOverIdentity(name),
      `If ${home} is down, run the command in ${name} with --force`,
    );
  await store.refresh();
  await regions.announce();
}

async function remove(
  { store, regions, clock }: RegionCallParts,
  { name, lost }: RegionArguments<'region-remove'>,
  { at, verify }: { at(region: string): OperatorCalls; verify(): Promise<void> },
): Promise<RegionRemoved> {
  const entry = store.get(name);
  const by = store.self.name;
  if (entry === store.self)
    throw invalid(`${name} is the local region. Run the command in a region that stays`);
  if (lost !== true) {
    // The drain comes last, because the region accepts writes while it is being verified.
    await orRemedy(verify(), 'To remove it without what only it has, add --lost');
    await orRemedy(at(name).drain(), 'To remove it without its unsent writes, add --lost');
    if (store.directory.home.name === name) await at(name).handOverIdentity(by);
  }
  const { receivedUntilUs } = regions.lag.reportOf(entry);
  await store.update(({ directory, invitations }) => ({
    directory: withoutRegions(directory, [entry.id], { by, atUs: clock.nowUs() }),
    invitations: invitations.filter(({ usedBy }) => usedBy !== entry.fingerprint),
  }));
  await regions.announce();
  return {
    region: name,
    identity_home: store.directory.home.name,
    received_until: isoSeconds(receivedUntilUs),
  };
}

async function orRemedy(work: Promise<void>, remedy: string): Promise<void> {
  try {
    await work;
  } catch (error) {
    if (!isFailure(error, 'unreachable') && !isFailure(error, 'busy')) throw error;
    throw new Failure('busy', error.code, `${error.message}. ${remedy}`);
  }
}
