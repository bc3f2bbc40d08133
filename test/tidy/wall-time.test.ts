/** Data is destroyed by `earliestUs`, never by `nowUs` (common/time/DESIGN.md). */
import { expect, test } from 'vitest';
import { sources } from './sources.ts';

const product = sources().filter(
  ({ path, isTest }) => !isTest && !/(^|\/)(test|testing|bench|tools)\//.test(path),
);
const storage =
  /^(objects|quorum|block-gateway\/(engine|volumes)|replicator\/devices\/reclaim|proxy\/s3\/lifecycle|proxy\/swift\/(accounts|objects))\//;

/** Files whose use of the unchecked time destroys nothing. */
const harmless = {
  'block-gateway/engine/engine.ts': 'shows when lost writes were found',
  'block-gateway/volumes/attachments.ts': 'shows when an attachment was made',
  'block-gateway/volumes/holder/holdings.ts': 'shows when a volume was taken',
  'block-gateway/volumes/holder/seats.ts': 'shows when a hold began',
  'block-gateway/volumes/holder/reports.ts': 'ends the graphs of I/O',
  'block-gateway/volumes/holder/traffic.ts': 'shows when a client connected',
  'quorum/replica.ts': 'shows when a device was slow',
  'quorum/owners/remote-owners.ts': 'chooses between two safe ways to write',
  'objects/encryption/key-store.ts': 'shows when a key was made',
  'replicator/devices/reclaim/begin-pass.ts': 'makes a unique epoch',
};

test('code that stores and deletes data uses earliestUs or latestUs', () => {
  const users = product.filter(({ path, text }) => storage.test(path) && text.includes('.nowUs()'));
  expect(users.map(({ path }) => path).sort()).toEqual(Object.keys(harmless).sort());
});

test('no SQL statement deletes by nowUs or latestUs', () => {
  const deletesByTime = /\.deleteFrom\([^;]*'<=?',[^;]*\b(now|nowUs|latestUs)\b/;
  expect(".deleteFrom('a').where('until_us', '<', core.nowUs())").toMatch(deletesByTime);
  expect(product.filter(({ text }) => deletesByTime.test(text)).map(({ path }) => path)).toEqual(
    [],
  );
});
