import { Buffer } from 'node:buffer';
import { expect, test } from 'vitest';
import { seededRandom, VirtualClock } from '#common';
import { withCode } from '#common/testing/failures';
import { createMemoryCluster } from '../testing/memory-cluster.ts';
import { KeyStore } from './key-store.ts';

test.each([
  ['all versions', 0],
  ['the newest version', 1],
])('after the loss of %s of a key, no new key takes a lost number', async (_, kept) => {
  const [clock, random] = [new VirtualClock(), seededRandom(1)];
  const { tables } = createMemoryCluster(random, clock);
  const open = () => new KeyStore({ tables, clock, random, secret: Buffer.alloc(32, 7) });
  const running = open();
  const made = [await running.makeKey('k')];
  await running.rotate('k');
  made.push(await running.makeKey('k'));
  const { entries } = await tables.list({ table: 'object-key', partition: 'k', limit: 10 });
  for (const { row } of entries.slice(kept))
    await tables.update(
      { table: 'object-key', partition: 'k', sort: row?.sort ?? '' },
      () => 'delete',
    );
  await clock.advance(60_000);

  const later = [await running.makeKey('k'), await open().makeKey('k')];
  await open().rotate('k');
  later.push(await open().makeKey('k'));
  for (const { key, sealed } of later) expect(await open().openKey('k', sealed)).toEqual(key);
  for (const { sealed } of made.slice(kept))
    await expect(open().openKey('k', sealed)).rejects.toThrow(
      withCode('encryption-key-missing', 'of the data key k is missing'),
    );
});
