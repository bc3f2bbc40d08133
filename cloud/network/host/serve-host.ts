/** The network of a compute host: supervises its daemons and serves the controller's calls. */

import { messageOf, type WorkObservers } from '#common';
import type { CallHandler } from '#wire';
import { InstanceRoster } from './functions/messages.ts';
import {
  DesiredHostStateShape,
  type MetadataRequest,
  PlugPortShape,
  PortIdShape,
  readCall,
} from './host-shapes.ts';
import { type DesiredHostState, LocalHost, type LocalHostParts } from './managed-host.ts';
import type { MetadataHandler } from './metadata.ts';
import { Supervision } from './supervision.ts';

export interface NetworkHostParts extends Omit<LocalHostParts, 'handler' | 'whoIs'> {
  readonly observers: WorkObservers;
  prepare(): Promise<void>;
  /** Forwards a guest's metadata request to the controller, which identifies the guest. */
  answer(guest: MetadataRequest, ...exchange: Parameters<MetadataHandler>): void;
}

export interface NetworkHost {
  readonly calls: Readonly<Record<string, CallHandler>>;
  isRunning(): boolean;
  /** Leaves the daemons running if guests still use them, and removes everything otherwise. */
  close(): Promise<void>;
}

const superviseMs = 1_000;
const rearrangeMs = 10_000;

export function openNetworkHost(parts: NetworkHostParts): NetworkHost {
  const { clock, log, observers } = parts;
  const host = new LocalHost({
    ...parts,
    handler: () => (request, response, client) =>
      parts.answer(
        { networkId: client.networkId, address: client.address },
        request,
        response,
        client,
      ),
    // Only the controller has the ports, so this passes on just the network and the address.
    whoIs: async (networkId, address) => ({
      networkId,
      address,
      portId: '',
      deviceId: '',
      projectId: '',
    }),
  });
  let working: Promise<unknown> = Promise.resolve();
  let isSupervised = false;
  /** Serializes the work, because two calls must not set up the switch at once. */
  const serialized = <T>(work: () => Promise<T>): Promise<T> => {
    const next = working.then(work, work);
    working = next.catch(() => undefined);
    return next;
  };
  const ensure = () => serialized(() => host.ensure());
  let arranged: DesiredHostState | undefined;
  /** The controller sends the desired state only once, so this host retries it. */
  const arrange = () => serialized(async () => arranged && (await host.applyState(arranged)));
  const supervision = new Supervision({
    clock,
    log,
    observers,
    everyMs: superviseMs,
    onChecked: (started) => {
      if (started.length > 0) log.warn({ started }, 'restarted network daemons that had exited');
    },
    failed: (error) =>
      log.error(
        { err: error },
        `failed to start or configure Open vSwitch or OVN: ${messageOf(error)}`,
      ),
  });
  const supervise = () => {
    if (isSupervised) return;
    isSupervised = true;
    for (const part of host.parts) supervision.watch(part === host ? { ensure } : part);
    supervision.watch({ ensure: () => arrange().then(() => []) }, rearrangeMs);
  };
  return {
    calls: {
      'network-ensure': async () => {
        await parts.prepare();
        // Guests of an adopted switch need their guards even if its setup fails.
        return await ensure().finally(supervise);
      },
      'network-arrange': (args) => {
        arranged = readCall(DesiredHostStateShape, args);
        return arrange();
      },
      'network-plug': (args) => {
        const { owner, ...port } = readCall(PlugPortShape, args);
        return host.plug(port, owner);
      },
      'network-unplug': (args) => host.unplug(readCall(PortIdShape, args).portId),
      'network-plugged': async () => (host.anyRuns() ? host.plugged() : []),
      'network-crossings': async () => (host.anyRuns() ? host.crossings() : []),
      'function-assign': (args) => host.functions.assign(args),
      'function-poll': (args) => host.functions.poll(readCall(InstanceRoster, args)),
      'network-silent': async () => host.silent,
      'network-alive': async () => host.isAlive(),
    },
    isRunning: () => host.anyRuns(),
    close: async () => {
      await supervision.close();
      await host.functions.close();
      await working;
      if (host.anyRuns() && !(await host.hasGuests())) await host.stop();
    },
  };
}
