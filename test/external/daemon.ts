/** A third-party server that a test runs on loopback and can freeze. */

import { type SpawnOptions, spawn } from 'node:child_process';
import { once } from 'node:events';
import * as fs from 'node:fs';
import { connect } from 'node:net';
import { expect, onTestFinished } from 'vitest';
import { until } from '#common/testing/until';
import { TcpRelay } from '../../common/testing/tcp-relay.ts';
import { scratchFolder } from '../support/cloud.ts';

export const host = '127.0.0.1';

/** Resolves when `port` accepts connections. The server ends with the test. */
export async function startDaemon(
  port: number,
  [program = '', ...args]: readonly string[],
  options: SpawnOptions = {},
) {
  const child = spawn(program, args, { stdio: 'ignore', ...options });
  await once(child, 'spawn');
  const exited = once(child, 'exit');
  onTestFinished(async () => {
    child.kill('SIGKILL');
    await exited;
  });
  await until(async () => expect(child.exitCode !== null || (await accepts(port))).toBe(true));
  expect(child.exitCode, `exit code of ${program}`).toBeNull();
  return {
    freeze: () => child.kill('SIGSTOP'),
    thaw: () => child.kill('SIGCONT'),
    stop: async (signal: NodeJS.Signals = 'SIGKILL') => {
      child.kill(signal);
      child.kill('SIGCONT');
      await exited;
    },
  };
}

function accepts(port: number): Promise<boolean> {
  const socket = connect(port, host);
  return once(socket, 'connect')
    .then(
      () => true,
      () => false,
    )
    .finally(() => socket.destroy());
}

/** Servers that drop their privileges can read it too. */
export function daemonFolder(): string {
  const folder = scratchFolder('external');
  fs.chmodSync(folder, 0o755);
  onTestFinished(() => fs.rmSync(folder, { recursive: true, force: true }));
  return folder;
}

export async function relayTo(port: number): Promise<TcpRelay> {
  const relay = await TcpRelay.start({ host, port });
  onTestFinished(() => relay.close());
  return relay;
}
