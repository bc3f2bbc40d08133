/** Runs `floor-main.ts` on the three nodes, and transfers large files to it with curl. */
import * as fs from 'node:fs';
import { join } from 'node:path';
import { runTool } from '#common/system/tools';
import { createCertificate } from '../transfers/stores.ts';
import { awaitSuccess, type Site, startDaemon } from './nodes.ts';

export interface Floor {
  readonly pids: number[];
  /** In parts of 16 MiB, four at a time, as rclone does. */
  transfer(direction: 'upload' | 'download', bytes: number): Promise<unknown>;
}

const partBytes = 16 * 1024 ** 2;

export async function startFloor(site: Site): Promise<Floor> {
  const { certificateFile, keyFile } = await createCertificate(site.folder);
  const [first, ...replicas] = site.nodes;
  const daemons = site.nodes.map((node) => {
    fs.mkdirSync(join(site.folder, node.name));
    const program = [process.execPath, join(import.meta.dirname, 'floor-main.ts')];
    const others = node === first ? replicas.map(({ address }) => address) : [];
    const args = [node.name, certificateFile, keyFile, node.address, ...others];
    return startDaemon(site, node, [...program, ...args]);
  });
  const part = join(site.folder, 'part');
  await runTool(['dd', 'if=/dev/urandom', `of=${part}`, `bs=${partBytes}`, 'count=1']);
  for (const { address } of site.nodes)
    await awaitSuccess(site, ['bash', '-c', `: </dev/tcp/${address}/7000`]);
  const curl = ['curl', '-fsS', '--parallel', '--parallel-immediate', '--parallel-max', '4'];
  let uploads = 0;
  return {
    pids: daemons.map(({ pid }) => pid),
    transfer: (direction, bytes) => {
      if (direction === 'upload') uploads += 1;
      const urls = `http://${first.address}:7000/${uploads}-[1-${Math.ceil(bytes / partBytes)}]`;
      const body = direction === 'upload' ? ['-H', 'Expect:', '-T', part] : [];
      return runTool([...curl, ...body, '-o', '/dev/null', urls], { timeoutMs: Infinity });
    },
  };
}
