import * as fs from 'node:fs';
import { expect, test } from 'vitest';
import { regionsOf } from '#objects';
import { decodeDeletion, decodeStamp, encodeStamp, withRegions } from '#objects/for-replicator';
import { backlogRow, checkpointRow, scanRow } from '../../../feed/feed-rows.ts';

const golden = JSON.parse(fs.readFileSync(`${import.meta.dirname}/replication-v1.json`, 'utf8'));
const row = (name: string) => ({ sort: 'cat\0null', meta: Buffer.from(golden[name]) });

test("the follower's rows match the golden file of version 1", () => {
  const checkpoint = checkpointRow.decode(row('checkpoint'));
  expect(checkpoint).toMatchObject({ throughUs: 9, behind: [{ throughUs: 7 }] });
  expect(String(checkpointRow.encode(checkpoint).meta)).toBe(golden.checkpoint);
  expect(scanRow.decode(row('scan'))).toMatchObject({ epoch: 'e1', after: '0cat' });
  expect(backlogRow.decode(row('backlog'))).toEqual({ sinceUs: 7 });
});

test('stamps, deletion records and copies match the golden file of version 1', () => {
  const stamp = decodeStamp(golden.stamp);
  expect(stamp).toEqual({
    timeUs: 20,
    origin: 'paris.a',
    seen: { '': 3, 'oslo.b': 10 },
    locks: 1,
    revisedUs: 25,
    reviser: 'paris.a',
    proposal: 'oslo.b:77',
  });
  expect(encodeStamp(stamp)).toBe(golden.stamp);
  expect(decodeDeletion(row('deletion'))).toMatchObject({
    name: 'cat',
    versionId: 'null',
    stamp: { timeUs: 21, locks: 0 },
  });
  const regions = regionsOf({ system: golden.container });
  expect(regions).toMatchObject({ home: 'paris.a', self: 'paris.a', term: 1, floorUs: 2 });
  expect(withRegions({}, regions)).toEqual(golden.container);
});

test('missing and filling copies match the golden file of version 1', () => {
  const regions = regionsOf({ system: golden.underReplicated });
  expect(regions).toMatchObject({ missing: ['rome'], filling: ['lyon.c'], ownsName: true });
  expect(withRegions({}, regions)).toEqual(golden.underReplicated);
});
