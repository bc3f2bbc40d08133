/**
 * One member's end of the link between regions. Once a second it:
 *
 *  1. reads the region's records, which other members may have changed;
 *  2. opens the roles and the region port, unless they are open with the current key;
 *  3. renews or takes the sender's lease;
 *  4. starts the refills that are due, if it is the sender;
 *  5. publishes its API and dashboard URLs, if it is the sender or there are none.
 */
import { type Address, type Logger, repeat, unlessLate, type WorkObservers } from '#common';
import { onceSuccessful } from '#common/work/once-successful';
import type { RegionHandlers } from './call-table.ts';
import { type ControlPlanePeer, connectControlPlane } from './control-plane-relay.ts';
import { addressesMax } from './directory.ts';
import { JoinedRegions } from './joined-regions.ts';
import { admissionAccess } from './joining.ts';
import { listenForRegions } from './link/listener.ts';
import type { RegionListener, Transport } from './link/transport.ts';
import { LinkKey } from './link-key.ts';
import type { OwnRelease } from './peer-release.ts';
import { regionCalls } from './region-calls.ts';
import type { IdentityControl, Regions } from './region-interfaces.ts';
import { RegionStore, type RegionStoreParts } from './region-store.ts';
import { Refills } from './rollback/refills.ts';
import { Witness } from './rollback/witness.ts';

export interface LinkEndpointParts extends RegionStoreParts {
  readonly transport: Transport;
  readonly release: OwnRelease;
  readonly log: Logger;
  readonly observers: WorkObservers;
  /** Identifies this member as the holder of the sender's lease. */
  readonly member: string;
  readonly listenAddress: Address;
  /** The `host:port` that other regions dial. */
  readonly advertisedAddress: string;
  readonly endpoints: { readonly api: string; readonly dashboard: string };
  readonly identity: IdentityControl;
  readonly controlPlane: ControlPlanePeer;
  /** Users of the link. They open in order at the first join, when the region's name is final. */
  readonly roles: readonly ((regions: Regions) => Promise<void>)[];
}

export interface LinkEndpoint {
  readonly store: RegionStore;
  readonly witness: Witness;
  readonly regions: JoinedRegions;
  readonly key: LinkKey;
  readonly commands: RegionHandlers;
  readonly controlPlaneCalls: ReturnType<typeof connectControlPlane>;
  /** Fails the calls in flight, so that the roles can close without waiting for them. */
  disconnect(): Promise<void>;
}

const refreshMs = 1_000;
const firstHeartbeatMsMax = 2_000;

export async function openLinkEndpoint(parts: LinkEndpointParts): Promise<LinkEndpoint> {
  const { clock, log, observers } = parts;
  const store = await RegionStore.open(parts);
  await advertise(store, parts.advertisedAddress);
  const witness = new Witness({ ...parts, store });
  await witness.refresh();
  const regions = new JoinedRegions({ ...parts, store, witness });
  const refills = new Refills({ regions, witness, clock, log });
  const closing = new AbortController();
  const controlPlaneCalls = connectControlPlane(store, regions, parts.controlPlane);
  const joining = { ...parts, store, regions };

  const roles = parts.roles.map((open) => onceSuccessful(() => open(regions)));
  const openRoles = async () => {
    if (store.wasJoined) for (const open of roles) await open();
  };
  let listener: RegionListener | undefined;
  const key = new LinkKey(joining);
  const startListening = async () => {
    listener?.close();
    listener = await listenForRegions({
      ...parts,
      address: parts.listenAddress,
      own: store.own,
      authenticate: async (fingerprint, secret) => {
        if (secret !== undefined) return admissionAccess(joining, { secret, fingerprint });
        const access = regions.authenticate(fingerprint);
        await openRoles();
        return access;
      },
    });
  };
  let listening = { own: store.own, ensure: onceSuccessful(startListening) };
  const ready = async () => {
    await openRoles();
    if (listening.own !== store.own)
      listening = { own: store.own, ensure: onceSuccessful(startListening) };
    await listening.ensure();
  };
  const run = async () => {
    await Promise.all([store.refresh(), store.wasJoined && witness.refresh()]);
    await ready();
    // A join stores the region's entry as it was when the join began.
    const { addresses } = store.self;
    const isMissing =
      !store.record.hasFixedAddresses && !addresses.includes(parts.advertisedAddress);
    if (isMissing && addresses.length < addressesMax)
      await advertise(store, parts.advertisedAddress);
    if (store.wasJoined) await regions.renewLease();
    refills.tick();
    await key.tick();
    const { api, dashboard } = parts.endpoints;
    const isStale = store.self.api !== api || store.self.dashboard !== dashboard;
    if (isStale && (regions.isSender() || store.self.api === ''))
      await store.updateSelf(() => ({ api, dashboard }));
  };

  // The job repeats a failed first run, and reports it in `status`.
  await run().catch((error: unknown) => log.error({ err: error }, 'cannot open the region link'));
  // A region that was rolled back should know it before it serves clients.
  await unlessLate(clock, firstHeartbeatMsMax, regions.firstHeartbeats());
  const job = new AsyncDisposableStack();
  repeat({ name: 'region link', everyMs: refreshMs, clock, log, observers, run }, job);
  return {
    store,
    witness,
    regions,
    key,
    commands: regionCalls({ ...joining, witness, ready, signal: closing.signal }),
    controlPlaneCalls,
    disconnect: async () => {
      await job.disposeAsync();
      closing.abort();
      refills.close();
      listener?.close();
      regions.close();
    },
  };
}

const advertise = (store: RegionStore, address: string): Promise<void> =>
  store.updateSelf(({ addresses }, { hasFixedAddresses }) =>
    hasFixedAddresses || addresses.includes(address)
      ? {}
      : { addresses: [...addresses, address].slice(-addressesMax) },
  );
