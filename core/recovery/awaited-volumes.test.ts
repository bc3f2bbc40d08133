import { expect, test } from 'vitest';
import { withCode } from '#common/testing/failures';
import { type AwaitedParts, AwaitedVolumes } from './awaited-volumes.ts';

test('a volume is refused until it is back, and a server until the restore has ended', async () => {
  const restore: AwaitedParts['restore'] = {
    recovery: async () => ({ cause: 'command', sinceUs: 0 }),
    checkResource: undefined,
    awaitedIds: undefined,
  };
  const ready = new Set(['early']);
  let isRestoring = true;
  const awaited = new AwaitedVolumes({
    restore,
    isRestoring: async () => isRestoring,
    recordedIds: async () => ['early', 'late'],
    isReady: async (id) => ready.has(id),
  });
  const using = (type: string, id: string) => () => restore.checkResource?.({ type, id });

  expect(await awaited.update()).toBe(true);
  expect(using('volume', 'early')).not.toThrow();
  expect(using('volume', 'late')).toThrow(withCode('volumes-restoring'));

  ready.add('late');
  await awaited.update();
  expect(using('volume', 'late')).not.toThrow();
  expect(using('server', 'web')).toThrow(withCode('volumes-restoring'));

  isRestoring = false;
  expect(await awaited.update()).toBe(false);
  expect(using('server', 'web')).not.toThrow();
});
