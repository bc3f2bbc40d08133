/** Starts a program under `keeper.ts`. */
import { type ChildProcess, spawn } from 'node:child_process';
import { join } from 'node:path';
import { root } from './test-files.ts';

export interface KeptOptions {
  readonly env: NodeJS.ProcessEnv;
  /** Needs root. Mounts and named network namespaces then end with the last process. */
  readonly hasOwnMounts: boolean;
  /** A file descriptor, or this process's output. */
  readonly output: number | 'inherit';
  readonly timeoutMs?: number;
}

const withOwnMounts = [
  ...['unshare', '--mount', '--propagation', 'slave', 'sh', '-ec'],
  'mkdir -p /run/netns; mount -t tmpfs -o mode=755 netns /run/netns; exec "$@"',
  'sh',
];

export function startKept(command: readonly string[], options: KeptOptions): ChildProcess {
  const { env, hasOwnMounts, output, timeoutMs } = options;
  const keeper = [process.execPath, '--no-warnings', join(import.meta.dirname, 'keeper.ts')];
  const [program = '', ...args] = [...(hasOwnMounts ? withOwnMounts : []), ...keeper, ...command];
  return spawn(program, args, {
    cwd: root,
    env,
    detached: true,
    stdio: ['pipe', output, output],
    timeout: timeoutMs,
  });
}
