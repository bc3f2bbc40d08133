// @needs root iproute2
// @covers cli/testbed
import { spawn, spawnSync } from 'node:child_process';
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { startTimeOf } from '#common/system/processes';
import { until } from '#common/testing/until';
import { folderVariable } from './outcome.ts';

const imported = (path: string) => `await import('${join(import.meta.dirname, path)}')`;
const node = (script: string) => [process.execPath, '--input-type=module', '-e', script];

/** A run that starts a daemon, mounts a folder of `kept`, and creates a simulated machine. */
async function startRun(kept: string, tag: string) {
  const folder = fs.mkdtempSync(join(kept, 'run-'));
  const tests = `
    const { scratchFolder, runOk } = ${imported('../support/cloud.ts')};
    const { claimNetwork, makeNamespace } = ${imported('../../cli/testbed/namespaces.ts')};
    const cwd = scratchFolder('keeper');
    makeNamespace(claimNetwork('${tag}'), 'm1', 2);
    const script = 'mkdir m; mount --bind ${kept} m; env -i setsid sleep 600 >/dev/null 2>&1 & echo $!';
    console.log(JSON.stringify({ cwd, daemon: Number(await runOk('sh', ['-ec', script], { cwd })) }));
    setInterval(() => {}, 1000);`;
  const [program = '', ...args] = node(`
    const { startKept } = ${imported('start-kept.ts')};
    startKept(${JSON.stringify(node(tests))}, { env: process.env, hasOwnMounts: true, output: 'inherit' });`);
  const runner = spawn(program, args, {
    env: { ...process.env, [folderVariable]: folder },
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  const kill = async () => {
    runner.kill('SIGKILL');
    await until(() => !fs.existsSync(folder));
  };
  onTestFinished(kill);
  const [line] = await runner.stdout.take(1).toArray();
  const { cwd, daemon } = JSON.parse(String(line));
  const hasLink = (name: string) => spawnSync('ip', ['link', 'show', name]).status === 0;
  const state = () => ({
    daemon: startTimeOf(daemon) !== undefined,
    folder: fs.existsSync(cwd),
    bridge: hasLink(`pcb-${tag}`),
  });
  return { kill, state, hasMachine: () => hasLink(`pc${tag}2`) };
}

test('a killed run leaves nothing behind, and takes nothing from another run', async () => {
  const kept = fs.mkdtempSync(join(tmpdir(), 'pileus-kept-'));
  onTestFinished(() => fs.rmSync(kept, { recursive: true }));
  fs.writeFileSync(join(kept, 'file'), 'kept');
  const tag = process.pid.toString(36);
  const [killed, other] = [await startRun(kept, `k${tag}`), await startRun(kept, `o${tag}`)];
  await killed.kill();
  expect(killed.state()).toEqual({ daemon: false, folder: false, bridge: false });
  // The kernel removes a namespace, and with it the cable, in the background.
  await until(() => !killed.hasMachine());
  expect(other.state()).toEqual({ daemon: true, folder: true, bridge: true });
  expect(other.hasMachine()).toBe(true);
  expect(fs.readFileSync(join(kept, 'file'), 'utf8')).toBe('kept');
});
