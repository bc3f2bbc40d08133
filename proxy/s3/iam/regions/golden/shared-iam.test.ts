import * as fs from 'node:fs';
import { expect, test } from 'vitest';
import { account, withRegions } from '../testing/iam-regions.ts';

const golden = JSON.parse(fs.readFileSync(new URL('shared-iam-1.json', import.meta.url), 'utf8'));

test('records, digests and session tokens of version 1 are read and passed on', () =>
  withRegions(2, async (world) => {
    const [oslo, rome] = [world.join('oslo', Buffer.alloc(32, 1)), world.join('rome')];
    for (const [partition, rows] of Object.entries<Record<string, string>>(golden.records))
      oslo.rows.set(partition, new Map(Object.entries(rows)));
    await world.heal();
    const answer = await oslo.iam.calls(rome).merge(account, golden.root, []);
    expect(answer).toEqual({ merged: 0, isSettled: true });
    expect(await oslo.authenticate(golden.session)).toBeDefined();
    expect(await rome.authenticate(golden.key)).toHaveProperty('identity.userName', 'app');
    expect(await rome.authenticate(golden.deleted)).toBeUndefined();
  }));
