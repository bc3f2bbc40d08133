/** QEMU as the initiator of a volume's iSCSI target. */
import { spawn } from 'node:child_process';
import { expect, onTestFinished } from 'vitest';
import { until } from '#common/testing/until';
import { runOk, type TestCloud } from './cloud.ts';

/** Returns the URI of the target, with its CHAP credentials. */
export async function exportTarget(
  cloud: TestCloud,
  volume: string,
  ...options: readonly string[]
): Promise<string> {
  const command = ['volume', 'export', volume, '--iscsi', '--json', ...options];
  return JSON.parse(await cloud.pileus(command)).uri;
}

/** Runs commands of `qemu-io` without a cache. It fails if a `read -P` finds another pattern. */
export function io(uri: string, ...commands: readonly string[]): Promise<string> {
  const options = commands.flatMap((command) => ['-c', command]);
  return runOk('qemu-io', ['-f', 'raw', '-t', 'none', ...options, uri]);
}

/** Whether a new session reads a block. Any failure but a refused login is thrown. */
export function canRead(uri: string): Promise<boolean> {
  const refused = (error: Error) =>
    !error.message.includes('Failed to connect to LUN') && Promise.reject(error);
  return io(uri, 'read 0 4k').then(() => true, refused);
}

/** A session that stays open between its commands. */
export function openSession(uri: string) {
  const child = spawn('qemu-io', ['-f', 'raw', '-t', 'none', uri]);
  const kill = () => void child.kill('SIGKILL');
  onTestFinished(kill);
  let output = '';
  child.stdout.on('data', (bytes: Buffer) => {
    output += bytes.toString();
  });
  const begin = (command: string) => child.stdin.write(`${command}\n`);
  const write = async (options: string) => {
    output = '';
    begin(`write ${options}`);
    await until(() => /wrote|failed/.test(output));
    expect(output).toContain('wrote');
  };
  return { begin, write, kill };
}
