/**
 * Commands on the data folder of a cloud in another PID namespace. A child process stands in for
 * that cloud, with a PID file that names no process here.
 */
// @slow

import { type ChildProcess, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { withCode } from '#common/testing/failures';
import {
  claimDataFolder,
  claimWhenFree,
  type DataFolder,
  dataFolder,
  findRunningPid,
  releaseDataFolder,
} from '#membership/folder/data-folder';

let folder: DataFolder;
let cloud: ChildProcess | undefined;
beforeEach(() => {
  folder = dataFolder(fs.mkdtempSync(join(tmpdir(), 'pileus-second-')));
});
afterEach(() => {
  cloud?.kill('SIGKILL');
  fs.rmSync(folder.root, { recursive: true });
});

/** Earlier releases take no lock. */
async function startCloud({ locks }: { readonly locks: boolean }): Promise<ChildProcess> {
  fs.mkdirSync(folder.path('run'));
  fs.writeFileSync(folder.path('run', 'pid'), '1 987654321987\n');
  const script = `
    const [module, root] = process.argv.slice(1);
    if (${locks}) (await import(module)).tryLockFolder(root);
    const server = (await import('node:http')).createServer((_request, reply) => reply.end());
    server.listen(root + '/run/control.sock', () => console.log('ready'));`;
  const module = import.meta.resolve('#membership/folder/folder-lock');
  const child = spawn(process.execPath, ['--input-type=module', '-e', script, module, folder.root]);
  cloud = child;
  await once(child.stdout, 'data');
  return child;
}

const contents = () =>
  ['', ...fs.readdirSync(folder.root, { recursive: true, encoding: 'utf8' })].map((name) => {
    const { ino, mtimeMs } = fs.statSync(folder.path(name));
    return { name, ino, mtimeMs };
  });

test.each([
  ['up --foreground', true],
  ['up', false],
  ['down', true],
])('%s is refused and changes nothing (the cloud locks: %s)', async (command, locks) => {
  await startCloud({ locks });
  const before = contents();
  const args = [join(import.meta.dirname, 'main.ts'), ...command.split(' '), '--data', folder.root];
  const { status, stderr } = spawnSync(process.execPath, args, {
    encoding: 'utf8',
  });
  expect(stderr).toContain('another container or PID namespace');
  expect(status).toBeGreaterThan(0);
  expect(contents()).toEqual(before);
});

test('the lock alone protects the files of a cloud that is not listening yet', async () => {
  await startCloud({ locks: true });
  fs.rmSync(folder.path('run', 'control.sock'));
  const before = contents();
  expect(() => claimDataFolder(folder)).toThrow(withCode('already-running'));
  releaseDataFolder(folder);
  expect(contents()).toEqual(before);
});

test('the folder is free after kill -9', async () => {
  (await startCloud({ locks: true })).kill('SIGKILL');
  await claimWhenFree(folder);
  expect(findRunningPid(folder)).toBe(process.pid);
  releaseDataFolder(folder);
});
