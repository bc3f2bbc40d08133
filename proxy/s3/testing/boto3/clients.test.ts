/** Runs each boto3 test module in its own process against one server. */
// @needs python3-venv
import { afterAll, beforeAll, expect, test } from 'vitest';
import { pythonWithBoto3, run } from '../clients.ts';
import { type S3TestServer, startS3TestServer } from '../s3-test-server.ts';

let world: S3TestServer;
beforeAll(async () => {
  world = await startS3TestServer({ s3: { baseDomains: 's3.test' } });
  for (const name of ['key-1', 'key-2']) await world.objects.keys.makeKey(name);
});
afterAll(() => world.close());

const folder = import.meta.dirname;

test.each(['versions', 'locks', 'access', 'settings', 'identity', 'objects', 'bodies'])(
  '%s',
  async (name) => {
    const ran = await run(world, [await pythonWithBoto3(), '-W', 'ignore', 'harness.py', name], {
      cwd: folder,
    });
    expect(ran.code, `${ran.out}${ran.err}`).toBe(0);
  },
);
