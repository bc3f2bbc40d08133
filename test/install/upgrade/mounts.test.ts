/** A mount and an exported disk of the previous release keep writing through an upgrade. */
// @covers block-gateway/volumes/holder common/mounts
// @needs root git mounts images

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import * as fs from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { until } from '#common/testing/until';
import { freePortBase, launcher, run, runOk, scratchFolder } from '../../support/cloud.ts';
import { previousRelease, releasedProgram } from './released.ts';

/** Each line of its output is the number of a file that has been synced. */
const fileWriter = `cd "$0"; n=0
  until [ -e ../stop ]; do n=$((n + 1)); echo $n >$n && sync $n . && echo $n || exit 1; sleep 0.1; done`;

test('both lose no write, and the new release names their holders', async () => {
  const program = await releasedProgram(previousRelease);
  const folder = scratchFolder('upgrade-mounts');
  const [data, mounted] = [join(folder, 'data'), join(folder, 'mounted')];
  // Another test's new namespace would copy the machine's mounts, and keep them in use.
  const namespace = spawn('unshare', ['--mount', 'sh', '-c', 'echo; exec cat']);
  await once(namespace.stdout, 'readable');
  const entry = ['--mount', `--target=${namespace.pid}`];
  const inside = (...words: string[]) => runOk('nsenter', [...entry, ...words]);
  const former = (...args: string[]) => inside(...program.command, ...args, '--data', data);
  const current = (...args: string[]) => inside(launcher, ...args, '--data', data);
  onTestFinished(async () => {
    await run('nsenter', [...entry, launcher, 'volume', 'unmount', mounted, '--force']);
    await run(launcher, ['down', '--data', data]);
    namespace.stdin.end();
    fs.rmSync(folder, { recursive: true });
  });
  await program.up(data, '--only', 'storage', '--port-base', `${await freePortBase()}`);
  for (const name of ['files', 'disk']) await former('volume', 'create', name, '--size', '256MiB');
  await former('volume', 'mount', 'files', mounted);
  const { uri } = JSON.parse(await former('volume', 'export', 'disk', '--json'));

  const files = spawn('nsenter', [...entry, 'sh', '-c', fileWriter, mounted]);
  const { hostname, port, pathname } = new URL(uri);
  const options = `driver=nbd,server.type=inet,server.host=${hostname},server.port=${port},export=${pathname.slice(1)},reconnect-delay=600`;
  const guest = spawn('qemu-io', ['--image-opts', options]);
  onTestFinished(() => void [files, guest].map((one) => one.kill('SIGKILL')));
  const output = { files: '', guest: '' };
  files.stdout.on('data', (bytes) => (output.files += bytes));
  guest.stdout.on('data', (bytes) => (output.guest += bytes));
  const synced = () => output.files.split('\n').slice(0, -1);
  const written = () => output.guest.match(/wrote/g)?.length ?? 0;
  const write = (block: number) => guest.stdin.write(`write -f -P ${block} ${block}M 64k\n`);

  write(1);
  await until(() => written() === 1 && synced().length > 3);
  await current('down');
  const before = synced().length;
  write(2);
  await current('up');
  await until(() => written() === 2 && synced().length > before + 3);
  write(3);
  await until(() => written() === 3);
  for (const name of ['files', 'disk'])
    expect(JSON.parse(await current('volume', 'show', name, '--json')).holders).toMatchObject([
      { connected: true },
    ]);

  fs.writeFileSync(join(folder, 'stop'), '');
  expect(await once(files, 'close')).toEqual([0, null]);
  await inside(launcher, 'volume', 'unmount', mounted);
  await current('volume', 'mount', 'files', mounted);
  expect(await inside('cat', ...synced().map((n) => join(mounted, n)))).toBe(output.files);
  await inside(launcher, 'volume', 'unmount', mounted);
  const reads = [1, 2, 3].flatMap((block) => ['-c', `read -P ${block} ${block}M 64k`]);
  await runOk('qemu-io', ['-f', 'raw', '-r', ...reads, uri]);
});
