/** Compute, volumes, images and networks on one database, with fake hypervisors and no data. */

import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createImages, imageMigrations, imageSettings } from '#cloud/image';
import { createNetworks, networkMigrations, networkSettings } from '#cloud/network';
import { defaultsOf, noObservers } from '#common';
import { usageMigrations } from '#core/usage';
import { createBlockStorage, volumeMigrations, volumeSettings } from '#core/volume';
import { memoryStore, memoryVolumes } from '../../../cloud/image/testing/stores.ts';
import { serverDisksOf } from '../../../compute-hooks/disk-access.ts';
import { FakeHypervisor } from '../../../compute-hooks/drivers/fake.ts';
import { createCompute } from '../../../compute-hooks/hosts/compute-service.ts';
import type { HostNetwork, ServiceCalls } from '../../../compute-hooks/neighbours.ts';
import { memoryDisks } from '../../../compute-hooks/testing/memory-disks.ts';
import {
  type Call,
  parseTestToken,
  type ServiceParts,
  startServiceCloud,
} from '../../../core/api/testing/service-cloud.ts';
import { computeMigrations } from '../../../core/schemas/compute/migrations/index.ts';
import { computeSettings } from '../../../core/schemas/compute/settings.ts';
import { lastingUsers } from '../../../core/volume/testing/cloud.ts';
import { type MemoryEngine, memoryEngine } from '../../../core/volume/testing/memory-engine.ts';
import { Interleaver } from './interleaver.ts';

export interface PairCloud {
  readonly call: Call;
  readonly interleaver: Interleaver;
  readonly engine: MemoryEngine;
  readonly hypervisor: FakeHypervisor;
  /** Resolves when no operation is left, including those that others started. */
  settled(): Promise<void>;
  close(): Promise<void>;
}

export async function startPairCloud(): Promise<PairCloud> {
  const interleaver = new Interleaver();
  const scratch = await mkdtemp(join(tmpdir(), 'pileus-pairs-'));
  const call: Call = (...request) => cloud.call(...request);
  const cloud = await startServiceCloud({
    migrations: [
      computeMigrations,
      volumeMigrations,
      imageMigrations,
      networkMigrations,
      usageMigrations,
    ],
    start: (parts) =>
      openServices(
        { ...parts, state: interleaver.wrap(parts.state) },
        { scratch, call, interleaver },
      ),
    check: (_state, services) => services.close(),
  });
  const unfinished = cloud.state.db
    .$extendTables<{ operation: { id: string; ended_at_us: number | null } }>()
    .selectFrom('operation')
    .select('id')
    .where('ended_at_us', 'is', null);
  return {
    call,
    interleaver,
    engine: cloud.service.engine,
    hypervisor: cloud.service.hypervisor,
    settled: async () => {
      while ((await unfinished.executeTakeFirst()) !== undefined) await cloud.settled();
    },
    close: async () => {
      await cloud.close();
      await rm(scratch, { recursive: true, force: true });
    },
  };
}

async function authenticate(token: string) {
  const caller = await parseTestToken(token);
  const isAdmin = caller?.credentials.roles.includes('admin') === true;
  return caller && { ...caller, token, isAdmin, standing: token };
}

const space = async () => ({ totalBytes: 2 ** 50, freeBytes: 2 ** 49 });
const projects = { exists: async () => true, isAdmin: async () => false };
const noHook = async () => {};

function unused(): never {
  throw new Error('no request of this test needs keys, objects or backups');
}

interface Surroundings extends Pick<PairCloud, 'call' | 'interleaver'> {
  readonly scratch: string;
}

async function openServices(parts: ServiceParts, { scratch, call, interleaver }: Surroundings) {
  const engine = memoryEngine();
  const imageDisks = memoryVolumes(new Map(), noHook);
  const images = await createImages({
    ...parts,
    settings: { ...defaultsOf(imageSettings), sweepMs: 3_600_000 },
    store: memoryStore(new Map(), noHook),
    volumes: {
      ...imageDisks,
      ensure: async (volume) => {
        const { id, sizeBytes } = volume;
        await engine.create({ id, name: id, project: 'images', sizeBytes });
        return await imageDisks.ensure(volume);
      },
    },
    scratch,
    holder: 'test',
    authenticate,
    observers: noObservers,
  });
  const volumes = await createBlockStorage({
    users: lastingUsers,
    serversOf: serverDisksOf(parts.state).serversOf,
    ...parts,
    engine: interleaver.wrapCalls(engine),
    images: { ...images.forVolumes, find: images.forVolumes.describe },
    keys: {
      ensure: unused,
      hold: unused,
      release: unused,
      owned: unused,
      heldByOthers: unused,
      move: unused,
    },
    objects: { find: unused, formatOf: unused, bytes: unused },
    backups: { check: unused, open: unused, findTarget: unused },
    projects,
    settings: defaultsOf(volumeSettings),
    host: 'here',
    nbd: {
      host: '127.0.0.1',
      port: 10_809,
      socketPath: '/run/nbd.sock',
      listeners: { reach: 'public', nbdTls: 'offered', apiTls: false, authority: () => '' },
    },
    space,
    authenticate,
    observers: noObservers,
  });
  const networks = await createNetworks({
    ...parts,
    settings: defaultsOf(networkSettings),
    emit: noHook,
    authenticate,
    observers: noObservers,
  });
  await networks.ensurePublic('root', '172.24.0.0/16');
  const hypervisor = new FakeHypervisor({ clock: parts.clock });
  const compute = await createCompute({
    ...parts,
    engine: memoryDisks(),
    images: images.forVolumes,
    volumes: volumes.forServers,
    // Without OVN, no port becomes active.
    ports: { ...networks.servers, waitUp: noHook },
    services: networkCalls(call),
    hosts: [{ name: 'one', hypervisor, network: hostNetwork, nbdSocketPath: '/run/nbd', space }],
    settings: defaultsOf(computeSettings),
    projects,
    takeSignal: noHook,
    consoleUrl: 'http://127.0.0.1/compute-console',
    authenticate: { compute: authenticate, placement: authenticate },
    standings: { isStillAuthorized: async () => true, onRevoked: () => () => {} },
    observers: noObservers,
  });
  return {
    engine,
    hypervisor,
    services: {
      '/compute': compute.service,
      '/volume': volumes.service,
      '/image': images.service,
      '/network': networks.service,
    },
    close: async () => {
      for (const service of [compute, networks, volumes, images]) await service.close();
    },
  };
}

const networkCalls = (call: Call): ServiceCalls => ({
  call: async ({ token, service, method, path, body, revision }) => {
    const headers = revision === undefined ? {} : { 'If-Match': `revision_number=${revision}` };
    const answer = await call(token, method, `/${service}${path}`, body, headers);
    return { status: answer.status, body: answer.body ?? {} };
  },
});

const hostNetwork: HostNetwork = {
  status: () => ({ state: 'ready' }),
  ensure: noHook,
  plug: async ({ id, mtu }) => ({ tap: id, vnetHeader: false, mtu, enter: [] }),
  unplug: noHook,
  plugged: async () => [],
};
