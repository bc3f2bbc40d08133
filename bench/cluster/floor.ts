/** Runs `floor-main.ts` on the three nodes, and transfers large files to it with curl. */

import * as fs from 'node:fs';
import { join } from 'node:path';
import { runTool } from '#common/system/tools';
import { ownLauncher } from '../scale/stores/bench-cloud.ts';
import { createCertificate } from '../transfers/stores.ts';
import { awaitSuccess, type Daemon, type Site, startDaemon } from './nodes.ts';

export interface Floor {
  readonly pids: number[];
  /** In parts of 16 MiB. */
  transfer(direction: 'upload' | 'download', bytes: number): Promise<unknown>;
}

const partBytes = 16 * 1024 ** 2;

export async function startFloor(site: Site): Promise<Floor> {
  const { certificateFile, keyFile } = await createCertificate(site.folder);
  const [first] = site.nodes;
  const listens = (port: number) => ['bash', '-c', `: </dev/tcp/${first.address}/${port}`];
  const daemons: Daemon[] = [];
  for (const node of site.nodes) {
    fs.mkdirSync(join(site.folder, node.name));
    const program = [process.execPath, join(ownLauncher, '../bench/cluster/floor-main.ts')];
    const role = node === first ? 'first' : 'replica';
    const args = [node.name, certificateFile, keyFile, first.address, role];
    daemons.push(startDaemon(site, node, [...program, ...args]));
    if (node === first) await awaitSuccess(site, listens(7001));
  }
  const part = join(site.folder, 'part');
  await runTool(['dd', 'if=/dev/urandom', `of=${part}`, `bs=${partBytes}`, 'count=1']);
  await awaitSuccess(site, listens(7000));
  return {
    pids: daemons.map(({ pid }) => pid),
    transfer: (direction, bytes) => {
      const urls = `http://${first.address}:7000/[1-${Math.ceil(bytes / partBytes)}]`;
      const body = direction === 'upload' ? ['-H', 'Expect:', '-T', part] : [];
      return runTool(['curl', '-fsS', ...body, '-o', '/dev/null', urls], { timeoutMs: Infinity });
    },
  };
}
