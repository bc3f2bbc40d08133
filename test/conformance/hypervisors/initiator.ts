/** QEMU as the initiator of a volume's iSCSI target. */
import { runOk, type TestCloud } from '../../support/cloud.ts';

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
