import { expect, test } from 'vitest';
import { noObservers, silentLogger, systemClock } from '#common';
import { type CopyVersion, IdentityReplica } from './identity-replica.ts';

test('changes that arrive while a version is being stored share the next one', async () => {
  const position = { term: 1, serial: 1 };
  const [writing, disk] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
  const sent: number[] = [];
  const store = {
    version: { ...position, count: 0 },
    fetch: () => expect.unreachable(),
    setVersion: async (version: CopyVersion) => {
      writing.resolve();
      await disk.promise;
      store.version = version;
    },
  };
  const replica = new IdentityReplica({
    self: 'm1',
    clock: systemClock,
    log: silentLogger,
    observers: noObservers,
    store,
    others: () => [],
    entry: () => ({ ...position, controller: 'm1', voters: ['m1'], formerVoters: ['m1'] }),
    promisedTerm: () => 1,
    send: async ({ count }) => {
      sent.push(count);
      return new Map();
    },
  });
  await replica.lead(position);

  const first = replica.publish();
  await writing.promise;
  const later = Array.from({ length: 100 }, () => replica.publish());
  disk.resolve();
  await Promise.all([first, ...later]);

  expect(sent).toEqual([1, ...later.map(() => 2)]);
});
