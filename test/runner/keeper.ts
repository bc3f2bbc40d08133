/**
 * `keeper.ts PROGRAM ARGUMENT...` runs vitest, and cleans up after it.
 *
 * 1. It becomes a subreaper, so that a cloud which detaches itself remains its descendant.
 * 2. It waits until vitest exits, or until its own input ends, which the runner holds open. It has
 *    a session of its own, so a signal to the runner's process group does not reach it.
 * 3. It removes the leftovers, and exits with vitest's status.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import * as fs from 'node:fs';
import { assert } from '#common';
import { loadKoffi } from '#common/system/koffi';
import { signalPid } from '#common/system/processes';
import { linkGroup, removeLeftovers } from './leftovers.ts';
import { folderVariable } from './outcome.ts';

const libc = loadKoffi().load(null);
const prctl = libc.func('int prctl(int, long, long, long, long)');
const waitid = libc.func('int waitid(int, int, void *, int)');
const waitpid = libc.func('int waitpid(int, void *, int)');
const setChildSubreaper = 36;
const [noHang, exited, noWait] = [1, 4, 0x100_0000];

/** Node.js waits only for the children that it has started. */
function reapOrphans(except: number | undefined): void {
  for (;;) {
    const signalInfo = new Int32Array(32);
    waitid(0, 0, signalInfo, noHang | exited | noWait);
    const pid = signalInfo[4];
    if (pid === 0 || pid === except) return;
    waitpid(pid, null, noHang);
  }
}

const [program = '', ...args] = process.argv.slice(2);
const folder = process.env[folderVariable];
assert(folder !== undefined, 'the keeper has the folder of its run');
assert(prctl(setChildSubreaper, 1, 0, 0, 0) === 0, 'the keeper is a subreaper');
const runner = process.ppid;
const child = spawn(program, args, {
  detached: true,
  stdio: ['ignore', 'inherit', 'inherit'],
  env: { ...process.env, PILEUS_TEST_LINK_GROUP: linkGroup },
});
const killGroup = () => child.pid !== undefined && signalPid(-child.pid, 'SIGKILL');
process.on('SIGCHLD', () => reapOrphans(child.pid));
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(signal, killGroup);
process.stdin.on('close', killGroup).resume();
// The reader of the output may have died with the runner.
process.stderr.on('error', () => undefined);

const [status] = await once(child, 'exit');
await removeLeftovers(folder);
reapOrphans(undefined);
if (process.ppid !== runner) fs.rmSync(folder, { recursive: true, force: true });
process.exit(status ?? 137);
