import { expect, onTestFinished, test } from 'vitest';
import { type Clock, noObservers, silentLogger, systemClock } from '#common';
import { until } from '#common/testing/until';
import { startKeyUsePruning } from './key-use-pruning.ts';
import type { IdentityTables } from './tables.ts';
import { startTestCloud } from './testing/cloud.ts';

const speed = 100_000;
const clock: Clock = {
  ...systemClock,
  monotonicMs: () => systemClock.monotonicMs() * speed,
  sleep: (ms, signal) => systemClock.sleep(ms / speed, signal),
};

test('the last use of a key is kept until the key or its user is deleted', async () => {
  const cloud = await startTestCloud();
  onTestFinished(() => cloud.close());
  await cloud.identity.createUser({ project: 'p', name: 'ann', password: 'p', s3: false });
  const { accessKey } = await cloud.identity.createS3Key('p', 'ann');
  const iamKeys = Array.from({ length: 150 }, (_, at) => `iam-${at}`);
  const used = new Set([accessKey, ...iamKeys, 'revoked']);
  const db = cloud.state.db.$extendTables<IdentityTables>();
  const pruning = startKeyUsePruning(
    { db, clock, log: silentLogger, observers: noObservers },
    {
      isIamKey: async (name) => iamKeys.includes(name),
      deleteUse: async ({ name }) => void used.delete(name),
      listUses: async ({ after, limit }) => {
        const rest = [...used].filter((name) => name > after).sort();
        const entries = rest.slice(0, limit).map((name) => ({ name, text: '1 s3' }));
        return { entries, more: rest.length > limit };
      },
    },
  );
  onTestFinished(() => pruning.stop());
  await until(() => expect([...used]).toEqual([accessKey, ...iamKeys]));
  await cloud.identity.removeUser('ann');
  await until(() => expect([...used]).toEqual(iamKeys));
});
