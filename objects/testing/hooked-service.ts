/** An object service over a memory cluster, in which a test can act before an update of a row. */
import { onTestFinished, vi } from 'vitest';
import {
  defaultsOf,
  Failure,
  noObservers,
  seededRandom,
  silentLogger,
  unlimitedMemory,
  VirtualClock,
} from '#common';
import type { Tables } from '#quorum';
import { createObjectService } from '../create-service.ts';
import { objectSettings } from '../settings.ts';
import { createMemoryCluster } from './memory-cluster.ts';

export function failWithoutQuorum(): never {
  throw new Failure('unreachable', 'no-quorum', 'Too few devices answered');
}

export function hookedService({ soleCoordinator = false } = {}) {
  const [clock, random] = [new VirtualClock(), seededRandom(1)];
  const cluster = createMemoryCluster(random, clock);
  const hooks = new Map<string, () => unknown>();
  const update: Tables['update'] = async (ref, ...rest) => {
    const hook = hooks.get(ref.table);
    hooks.delete(ref.table);
    await hook?.();
    return await cluster.tables.update(ref, ...rest);
  };
  const service = createObjectService({
    ...{
      clock,
      random,
      soleCoordinator,
      log: silentLogger,
      observers: noObservers,
      memoryBudget: unlimitedMemory,
    },
    tables: { ...cluster.tables, update },
    blobs: cluster.blobs,
    settings: {
      ...defaultsOf(objectSettings),
      ...{ inlineBytesMax: 1, partBytesMin: 1, usageInFlightMax: 1, bodyDurationMsMax: 60_000 },
    },
  });
  onTestFinished(() => service.close());
  return {
    clock,
    cluster,
    service,
    context: service.internals.context,
    /** Runs `hook` once, before the next update in this table. */
    before: (table: string, hook: () => unknown) => void hooks.set(table, hook),
    /** Handoff devices have a newer write whenever `isBehind` holds. */
    handOff: (isBehind: () => boolean) => {
      const { tables } = service.internals.context;
      const get = tables.get.bind(tables);
      vi.spyOn(tables, 'get').mockImplementation((at, options) =>
        options?.checksHandoffs && isBehind() ? failWithoutQuorum() : get(at, options),
      );
    },
    /** The number of blobs after the deletion queue has drained. */
    blobsLeft: () => clock.advance(120_000).then(() => cluster.stored.size),
  };
}
