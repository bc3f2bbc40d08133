/** The compute API on a temporary database, with fake hypervisors and disks. */

import { type Clock, Failure, noObservers, systemClock } from '#common';
import { type Overrides, settingsWith } from '#common/testing/settings';
import type { Operations } from '#core/operations';
import { computeMigrations } from '#core/schemas/compute/migrations/index';
import { type ComputeSettings, computeSettings } from '#core/schemas/compute/settings';
import type { State } from '#core/state';
import { usageMigrations } from '#core/usage';
import {
  projects,
  type ServiceResponse,
  startServiceCloud,
  testUserOf,
} from '../../core/api/testing/service-cloud.ts';
import type { EngineName } from '../../core/state/testing/engines.ts';
import { checkUsage } from '../../core/usage/testing/check-usage.ts';
import { serverDisksOf } from '../disk-access.ts';
import { FakeHypervisor } from '../drivers/fake.ts';
import { type Compute, createCompute } from '../hosts/compute-service.ts';
import type { GuestSignal } from '../metadata/signals.ts';
import type { BootImage, ServerPorts, ServerVolumes, ServiceCalls } from '../neighbours.ts';
import { currentServerUsage } from '../server-rows.ts';
import { type MemoryDisks, memoryDisks } from './memory-disks.ts';

export { projects, type ServiceResponse };
export const imageId = '70696c65-7573-4775-8573-740000000002';

export interface ComputeCloud
  extends Pick<Compute, 'emptying' | 'answerGuest' | 'reconcile' | 'compare' | 'forgetLostHosts'> {
  readonly url: string;
  readonly compute: Compute;
  readonly disks: MemoryDisks;
  readonly hypervisors: ReadonlyMap<string, FakeHypervisor>;
  readonly state: State;
  readonly operations: Operations;
  readonly filled: Map<string, object>;
  readonly signals: readonly GuestSignal[];
  readonly deployments: Map<string, string>;
  isDiskAt(host: string, volume: string, attachment: string): Promise<boolean>;
  call(
    token: string,
    method: string,
    path: string,
    body?: unknown,
    version?: string,
  ): Promise<ServiceResponse>;
  /** Grants or revokes the authorization of consoles opened with this token. */
  allow(token: string, allowed: boolean): void;
  settled(): Promise<void>;
  close(): Promise<void>;
}

export interface CloudOptions {
  readonly settings?: Overrides<ComputeSettings>;
  readonly engine?: EngineName;
  readonly clock?: Clock;
  readonly hosts?: readonly string[];
  readonly volumes?: ServerVolumes;
  readonly ports?: ServerPorts;
  readonly services?: ServiceCalls;
  readonly images?: Readonly<Record<string, Partial<BootImage>>>;
  /** The image's volume, once it exists. */
  readonly imageVolume?: () => string | undefined;
}

export async function startComputeCloud(options: CloudOptions = {}): Promise<ComputeCloud> {
  const disks = memoryDisks();
  await disks.create({ id: 'content', name: 'content', project: 'service', sizeBytes: 2 ** 26 });
  const imageVolume = options.imageVolume ?? (() => 'content');
  const authenticate = async (token: string) => {
    const person = testUserOf(token);
    return person === undefined ? undefined : { ...person, standing: token };
  };
  const filled = new Map<string, object>();
  const signals: GuestSignal[] = [];
  const deployments = new Map<string, string>();
  const revoked = new Set<string>();
  const listeners = new Set<() => void>();
  const hypervisors = new Map(
    (options.hosts ?? ['one']).map((name) => [name, new FakeHypervisor({ clock: systemClock })]),
  );
  const { state, operations, server, service, call, settled, close } = await startServiceCloud({
    ...(options.engine === undefined ? {} : { engine: options.engine }),
    clock: options.clock ?? systemClock,
    migrations: [computeMigrations, usageMigrations],
    start: async (parts) => {
      const compute = await createCompute({
        ...parts,
        engine: disks,
        images: {
          find: async (id) => ({
            ...imageOf(options.images?.[id] ? imageId : id),
            ...options.images?.[id],
            id,
            volumeId: imageVolume(),
          }),
          volumeOf: async (id) => imageOf(id) && imageVolume(),
          create: async ({ name }) => `image-of-${name}`,
          fill: async (id, source) => {
            filled.set(id, source);
          },
          abandon: async () => {},
        },
        ...(options.volumes === undefined ? {} : { volumes: options.volumes }),
        ...(options.ports === undefined ? {} : { ports: options.ports }),
        ...(options.services === undefined ? {} : { services: options.services }),
        hosts: [...hypervisors].map(([name, hypervisor]) => ({
          name,
          hypervisor,
          nbdSocketPath: '/run/nbd.sock',
          space: async () => ({ totalBytes: 2 ** 50, freeBytes: 2 ** 49 }),
        })),
        settings: settingsWith(computeSettings, options.settings),
        projects: {
          exists: async (id) => Object.values(projects).includes(id),
          isAdmin: async (userId) => userId === testUserOf('admin')?.userId,
        },
        takeSignal: async (signal) => void signals.push(signal),
        deploymentsFor: async (guest) => deployments.get(guest.serverId),
        consoleUrl: 'http://127.0.0.1/compute-console',
        authenticate: { compute: authenticate, placement: authenticate },
        standings: {
          isStillAuthorized: async (grant) => !revoked.has(grant),
          onRevoked: (listener) => {
            listeners.add(listener);
            return () => listeners.delete(listener);
          },
        },
        observers: noObservers,
      });
      return {
        compute,
        services: { '': compute.service, '/placement': compute.placement },
        rawHandlers: { '/compute-console': compute.consoles.serve },
        upgrades: { '/compute-console': compute.consoles.upgrade },
      };
    },
    check: async (state, { compute }) => {
      await compute.close();
      await checkUsage(state, 'server', currentServerUsage);
    },
  });
  const { compute } = service;
  return {
    url: server.url,
    compute,
    disks,
    hypervisors,
    state,
    operations,
    filled,
    signals,
    deployments,
    emptying: compute.emptying,
    answerGuest: compute.answerGuest,
    settled,
    close,
    compare: compute.compare,
    forgetLostHosts: compute.forgetLostHosts,
    reconcile: () => compute.reconcile(),
    isDiskAt: (host, volume, attachment) => serverDisksOf(state).isAt(host, { volume, attachment }),
    call: async (token, method, path, body, version) => {
      const headers =
        version === undefined ? {} : { 'OpenStack-API-Version': `compute ${version}` };
      const answer = await call(token, method, `/v2.1${path}`, body, headers);
      return { ...answer, body: answer.body ?? {} };
    },
    allow: (token, allowed) => {
      if (allowed) revoked.delete(token);
      else revoked.add(token);
      for (const listener of listeners) listener();
    },
  };
}

function imageOf(id: string): BootImage {
  if (id !== imageId)
    throw new Failure('missing', 'not-there', 'There is no such image', { facts: { id } });
  return {
    id,
    name: 'pileus-guest',
    volumeId: 'content',
    virtualBytes: 2 ** 26,
    minDiskGib: 0,
    minRamMib: 0,
    sizeBytes: 2 ** 24,
    checksum: null,
    containerFormat: 'bare',
    diskFormat: 'qcow2',
    properties: { os_type: 'linux' },
  };
}
