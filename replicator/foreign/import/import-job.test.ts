import { expect, onTestFinished, test, vi } from 'vitest';
import {
  defaultsOf,
  noObservers,
  seededRandom,
  silentLogger,
  unlimitedMemory,
  VirtualClock,
} from '#common';
import { createObjectService } from '#objects';
import { objectSettings } from '#objects/settings';
import { createMemoryCluster } from '../../../objects/testing/memory-cluster.ts';
import { MemorySource } from '../../../objects/testing/memory-source.ts';
import { startImports } from './lazy-imports.ts';

const place = { account: 'AUTH_a', name: 'films' };

async function importing(kind: 'swift' | 's3') {
  const [clock, random] = [new VirtualClock(), seededRandom(1)];
  const old = { films: new MemorySource('off'), films_segments: new MemorySource('off') };
  for (const [name, source] of Object.entries(old)) {
    if (kind === 'swift') source.companions.push(`${name}_segments`);
    for (const key of ['first', 'kept']) source.put(key, key);
  }
  const service = createObjectService({
    ...{
      ...createMemoryCluster(random, clock),
      clock,
      random,
      log: silentLogger,
      observers: noObservers,
      memoryBudget: unlimitedMemory,
    },
    settings: { ...defaultsOf(objectSettings), containerCacheMs: 0 },
    importHost: async () => ({
      open: ({ bucket }) => (bucket === 'films' ? old.films : old.films_segments),
      defaultEncryption: () => undefined,
      scheduleExpiry: async () => undefined,
    }),
  });
  const jobs = startImports(service);
  onTestFinished(() => jobs.close().then(() => service.close()));
  const imports = await jobs.load();
  await clock.advance(1);
  const request = { ...place, source: 'old', bucket: 'films' };
  await Promise.all([imports.start(request), clock.advance(1)]);
  const outcome = async (name: string) => {
    const { containers } = service;
    const container = await containers.open(place.account, name);
    const { entries } = await containers.list(container, { limit: 10 });
    return [(await imports.show({ ...place, name })).state, ...entries.map((one) => one.name)];
  };
  return { clock, old, imports, outcome };
}

test.each(['films', 'films_segments'] as const)(
  'manifests and segments agree after a change while only %s is still copied',
  async (slow) => {
    const { clock, old, outcome } = await importing('swift');
    const copying = Promise.withResolvers<void>();
    old[slow].before = (request) => request === 'read' && copying.promise;
    await clock.advance(20_000);
    for (const source of Object.values(old)) {
      source.put('second', 'second');
      source.keys.delete('first');
    }
    copying.resolve();
    await clock.advance(40_000);
    for (const name of Object.keys(old))
      expect(await outcome(name), name).toEqual(['completed', 'kept', 'second']);
  },
);

test('a pass that began before finish does not complete an import', async () => {
  const { clock, old, imports, outcome } = await importing('s3');
  const verifying = Promise.withResolvers<void>();
  let finds = 0;
  old.films.before = (request) => request === 'find' && ++finds > 2 && verifying.promise;
  await clock.advance(20_000);
  old.films.put('added', 'added');
  const { phase } = await imports.change(place, { follows: false });
  verifying.resolve();
  expect(phase).toBe('verifying');
  await clock.advance(30_000);
  expect(await outcome('films')).toEqual(['completed', 'added', 'first', 'kept']);
});

test.each(['s3', 'swift'] as const)(
  'an import from %s ends after a clock that was ahead is corrected',
  async (kind) => {
    const { clock, old, imports, outcome } = await importing(kind);
    const copying = Promise.withResolvers<void>();
    old.films.before = (request) => request === 'read' && copying.promise;
    const ahead = vi.spyOn(clock, 'nowUs').mockReturnValue(clock.nowUs() + 86_400_000_000);
    await clock.advance(20_000);
    // Without `finish`, only the verification of the segments has the wrong date.
    if (kind === 's3') await imports.change(place, { follows: false });
    ahead.mockRestore();
    await clock.advance(2_000);
    copying.resolve();
    await clock.advance(40_000);
    expect(await outcome('films')).toEqual(['completed', 'first', 'kept']);
  },
);
