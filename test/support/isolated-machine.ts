/** Isolated namespaces in which a guide's host names, ports and paths work as printed. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import * as fs from 'node:fs';
import { join } from 'node:path';
import { runOk, scratchFolder } from './cloud.ts';

export const machineAddress = '192.0.2.1';

export type IsolatedMachine = Awaited<ReturnType<typeof startIsolatedMachine>>;

/** `hosts` becomes its `/etc/hosts`. Its processes end with `close` or with this process. */
export async function startIsolatedMachine(hosts: string) {
  const folder = scratchFolder('machine');
  const file = (name: string, text: string, mode = 0o600): string => {
    fs.mkdirSync(join(folder, name, '..'), { recursive: true });
    fs.writeFileSync(join(folder, name), text, { mode });
    return join(folder, name);
  };
  const setup = `ip link set lo up; ip address add ${machineAddress}/32 dev lo
    mount --bind ${file('hosts', `127.0.0.1 localhost\n${hosts}\n`, 0o644)} /etc/hosts; echo; cat; exit`;
  const holder = spawn(
    'unshare',
    ['--net', '--mount-proc', '--pid', '--fork', 'bash', '-ec', setup],
    { stdio: ['pipe', 'pipe', 'inherit'] },
  );
  const ended = once(holder, 'exit');
  await Promise.race([once(holder.stdout, 'data'), ended]);
  const enter = [
    `--target=${holder.pid}`,
    '--net',
    '--mount',
    `--pid=/proc/${holder.pid}/ns/pid_for_children`,
    `-W${folder}`,
  ];
  return {
    folder,
    file,
    /** Put before a command line. */
    prefix: `nsenter ${enter.join(' ')}`,
    /** Runs a script in `folder` and returns its output; fails when a command does. */
    sh: async (script: string): Promise<string> => {
      const env = { HOME: folder, AWS_EC2_METADATA_DISABLED: 'true', CHECKPOINT_DISABLE: '1' };
      return (
        await runOk('nsenter', [...enter, 'bash', '-eo', 'pipefail', '-c', script], { env })
      ).trim();
    },
    close: async (): Promise<void> => {
      holder.stdin.end();
      await ended;
      fs.rmSync(folder, { recursive: true, force: true });
    },
  };
}
