/** The core of the sweep. The second tier has the rest. */
import { assert, expect, test } from 'vitest';
import { s3 } from './fixture/requests.ts';
import type { MemoryCloud } from './machine/memory-cloud.ts';
import { Scene } from './scene.ts';
import { snapshot, testCore } from './sweep-tests.ts';

testCore();

test.each([
  [503, 'ServiceUnavailable'],
  [200, 'InternalError'],
])('an operation that always answers %d %s does not pass as refused', async (status, code) => {
  const built = await snapshot();
  const [stored] = built.kinds;
  assert(stored);
  const body = Buffer.from(`<Error><Code>${code}</Code></Error>`);
  const act = (cloud: MemoryCloud) =>
    s3(Object.create(cloud, { s3: { value: async () => ({ status, body }) } }), 'PUT /a/b');
  const operation = { on: 'object', changes: [], act } as const;
  const scene = await Scene.prepare({ ...stored, snapshot: built, operation, isThorough: false });
  expect(await scene?.runClean().catch(String)).toContain('it fails although no call did');
});
