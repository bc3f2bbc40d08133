/** Opens the link between regions in a data plane, and what runs over it. */
import { hostname, networkInterfaces } from 'node:os';
import { renderAddress, startWorker, systemClock, type Undo } from '#common';
import { onceSuccessful } from '#common/work/once-successful';
import type { Place } from '#membership/ports';
import { addressOf } from '#membership/ports';
import { addressesMax, withHome } from '#replicator/regions/directory';
import { JoinedRegions } from '#replicator/regions/joined-regions';
import { admissionAccess, type JoiningParts } from '#replicator/regions/joining';
import { listenForRegions } from '#replicator/regions/link/listener';
import { type Invocation, invoke } from '#replicator/regions/link/remote-calls';
import { regionCalls } from '#replicator/regions/region-calls';
import type { RegionLine } from '#replicator/regions/region-lines';
import { meterRegions, regionLines, regionProblems } from '#replicator/regions/region-report';
import { RegionStore } from '#replicator/regions/region-store';
import {
  controlService,
  type IdentityControl,
  type LinkCalls,
  type PeerCalls,
} from '../../interfaces/region-calls.ts';
import type { Handlers } from '../../operator/call-table.ts';
import type { RegionContext } from './region-context.ts';
import { regionRoles } from './region-roles.ts';

export interface RegionParts extends Omit<RegionContext, 'regions'> {
  readonly place: Place;
}

export interface OpenedRegions {
  readonly calls: Handlers<'region-' | 'to-regions'>;
  status(): { readonly regions: readonly RegionLine[]; readonly problems: readonly string[] };
  /** Fails the calls in flight, so that the roles close without waiting for them. */
  disconnect(): Promise<void>;
}

interface ControlRelay {
  relay(invocation: Invocation): Promise<unknown>;
}

const refreshMs = 1_000;

export async function openRegions(given: RegionParts, opened: Undo): Promise<OpenedRegions> {
  const { cluster, salt, context, control, folder, place } = given;
  const { random, log, metrics } = context;
  const common = { tables: cluster.tables, clock: systemClock, random, log };
  const store = await RegionStore.open({ ...common, salt });
  const address = advertisedAddress(given);
  await store.updateSelf(({ addresses }, { hasFixedAddresses }) =>
    hasFixedAddresses || addresses.includes(address)
      ? {}
      : { addresses: [...addresses, address].slice(-addressesMax) },
  );
  const regions = new JoinedRegions({
    ...common,
    store,
    member: `${address} ${hostname()} ${folder.root}`,
  });
  const identity = controlService<IdentityControl>(control, 'identity');
  const parts = { ...common, store, regions, identity };
  const controlPlane = controlService<PeerCalls>(control, 'peer');
  regions.offer<ControlRelay>('control-plane', (from) => ({
    relay: (invocation) => controlPlane.answer(from.name, invocation),
  }));
  regions.addLag(controlPlane.identityLag);
  regions.addLag(controlPlane.volumeLag);
  meterRegions(parts, metrics);

  // Roles see the region's name, which can change until it has a peer.
  const roles = regionRoles.map((role) =>
    onceSuccessful(() => role({ ...given, regions }, opened)),
  );
  const openRoles = async () => {
    if (store.wasJoined) for (const open of roles) await open();
  };
  let listener: { close(): void } | undefined;
  const listen = onceSuccessful(async () => {
    listener = await listenForRegions({
      address: addressOf(place, 'regions'),
      own: store.own,
      log,
      authenticate: async (fingerprint, secret) => {
        if (secret !== undefined) return admissionAccess(parts, { secret, fingerprint });
        const access = regions.authenticate(fingerprint);
        await openRoles();
        return access;
      },
    });
  });
  const ready = async () => {
    await openRoles();
    await listen();
  };
  const step = async () => {
    await store.refresh();
    await ready();
    if (store.wasJoined) await regions.renewLease();
    const { api, dashboard } = given.endpoints;
    const isStale = store.self.api !== api || store.self.dashboard !== dashboard;
    if (isStale && (regions.isSender() || store.self.api === ''))
      await store.updateSelf(() => ({ api, dashboard }));
    return 'idle' as const;
  };
  // The worker repeats a failed first step, and reports it in `status`.
  await step().catch((error: unknown) => log.error({ err: error }, 'cannot open the region link'));
  const worker = startWorker(
    { name: 'region link', step },
    { ...common, restRatio: 0, idleMs: refreshMs },
  );
  const link = linkCalls(parts);
  return {
    calls: { ...regionCalls({ ...parts, ready }), 'to-regions': (call) => invoke(link, call) },
    status: () => {
      const lines = regionLines(parts);
      return { regions: lines, problems: regionProblems(lines) };
    },
    disconnect: async () => {
      await worker.stop();
      listener?.close();
      regions.close();
    },
  };
}

function linkCalls({ store, regions }: JoiningParts): LinkCalls {
  return {
    view: async (fresh) => {
      regions.lag.claim();
      if (fresh === true) await store.refresh();
      const { home, removed, regions: all } = store.directory;
      return {
        self: store.self.name,
        home: home.name,
        peers: store.peers.map(({ name }) => ({ name, isReachable: regions.isReachable(name) })),
        removed: removed
          .map(({ name }) => name)
          .filter((name) => !all.some((one) => one.name === name)),
      };
    },
    moveHome: async (region) => {
      await store.update(({ directory }) => ({ directory: withHome(directory, region) }));
      await regions.announce();
    },
    callPeer: (region, invocation, urgent) =>
      regions.of<ControlRelay>(region, 'control-plane', { urgent }).relay(invocation),
  };
}

function advertisedAddress({ place, context }: RegionParts): string {
  const address = addressOf(place, 'regions');
  if (place.host !== '0.0.0.0' && place.host !== '::') return renderAddress(address);
  const external = Object.values(networkInterfaces())
    .flat()
    .find((one) => one?.family === 'IPv4' && !one.internal);
  const host = context.settings.api.publicHost || (external?.address ?? '127.0.0.1');
  return renderAddress({ ...address, host });
}
