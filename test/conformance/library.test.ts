/** `start()`, which the npm package exports. */
// @covers cli/library
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import * as fs from 'node:fs';
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { unlessExited } from '#common/system/processes';
import { until } from '#common/testing/until';
import { start } from '../../cli/library/start.js';
import { freePortBase, root, scratchFolder } from '../support/cloud.ts';
import { S3Client } from '../support/s3-client.ts';

const scratch = scratchFolder('library');
afterAll(() => fs.rmSync(scratch, { recursive: true, force: true }));

const processesOn = (data: string) =>
  fs.globSync('/proc/[0-9]*/cmdline').filter((path) => readProcess(path).includes(data));

function readProcess(path: string): string {
  return unlessExited(() => fs.readFileSync(path, 'utf8')) ?? '';
}

test('serves S3 with its buckets, and keeps a data folder that was named', async () => {
  const data = join(scratch, 'kept');
  {
    await using cloud = await start({ data, portBase: await freePortBase(), buckets: ['notes'] });
    const keys = { access_key: cloud.accessKey, secret_key: cloud.secretKey };
    const client = new S3Client(cloud.endpoint, keys);
    expect((await client.send({ method: 'PUT', path: '/notes/a', body: 'a' })).status).toBe(200);
    client.close();
    expect(processesOn(data)).not.toEqual([]);
  }
  expect(processesOn(data)).toEqual([]);
  expect(fs.existsSync(join(data, 'pileus.json'))).toBe(true);
});

test('fails with the cause', async () => {
  await expect(start({ buckets: ['Not_Fine'] })).rejects.toThrow(
    /^Pileus did not start: PILEUS_BUCKETS: "Not_Fine" is not a valid bucket name/,
  );
});

test('leaves no process and no folder when the process group of its caller is killed', async () => {
  const program = `const { start } = await import('pileus');
    console.log((await start({ portBase: ${await freePortBase()} })).data);
    setInterval(() => {}, 1_000);`;
  const caller = spawn(process.execPath, ['--input-type=module', '-e', program], {
    cwd: root,
    detached: true,
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  const data = String(await once(caller.stdout, 'data')).trim();
  const running = processesOn(data);
  process.kill(-Number(caller.pid), 'SIGKILL');
  expect(running).not.toEqual([]);
  await until(async () => expect([processesOn(data), fs.existsSync(data)]).toEqual([[], false]));
});
