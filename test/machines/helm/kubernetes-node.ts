/** The real Kubernetes of `kubernetes-node.sh`. `PILEUS_TEST_IMAGE` names an image built before. */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import * as fs from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';
import { until } from '#common/testing/until';
import { root, run, runOk, scratchFolder } from '../../support/cloud.ts';
import { installPrograms } from '../../support/programs.ts';

export const timeoutMs = 900_000;
const script = join(import.meta.dirname, 'kubernetes-node.sh');

export function kubernetesNode() {
  // The node mounts its own /run, /var/lib and /var/log.
  const folder = scratchFolder('kubernetes', '/var/tmp');
  const env = { PATH: process.env.PATH ?? '' };
  let node: ChildProcess | undefined;
  return {
    folder,
    onNode: (...command: string[]) => run(script, ['run', folder, ...command], { env, timeoutMs }),
    must: (...command: string[]) => runOk(script, ['run', folder, ...command], { env, timeoutMs }),
    async start(): Promise<void> {
      const conda = ['server', 'node', 'client', 'helm'].map((name) => `kubernetes-${name}`);
      env.PATH = `${await installPrograms({ conda: [...conda, 'etcd'] })}/bin:${env.PATH}`;
      const layout = process.env.PILEUS_TEST_IMAGE ?? join(folder, 'image');
      if (!fs.existsSync(layout))
        await runOk(join(root, 'tools/container/build.sh'), ['--objects', layout], { timeoutMs });
      const log = fs.openSync(join(folder, 'node.log'), 'w');
      const child = spawn(script, ['start', folder, layout], { env, stdio: ['ignore', log, log] });
      node = child;
      const hasSettled = () => fs.existsSync(join(folder, 'ready')) || child.exitCode !== null;
      await until(hasSettled, { timeoutMs });
      expect(child.exitCode, fs.readFileSync(join(folder, 'node.log'), 'utf8')).toBe(null);
    },
    async remove(): Promise<void> {
      if (node?.kill('SIGKILL')) await once(node, 'exit');
      if (node !== undefined) await runOk(script, ['clean', folder]);
      fs.rmSync(folder, { recursive: true, force: true });
    },
  };
}
