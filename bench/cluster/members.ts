/** Three members of Pileus with two devices each: a column for replicas, and one for 3 + 3. */

import * as fs from 'node:fs';
import { join } from 'node:path';
import { pollUntil, systemClock } from '#common';
import type { CloudStatus } from '#membership/status/cloud-status';
import { bytesOnDisk } from '../processes.ts';
import { BenchCloud } from '../scale/stores/bench-cloud.ts';
import type { Contender, Node, Site } from './nodes.ts';

export async function startMembers(
  site: Site,
  launcher: string,
  { name = 'Pileus', portBase = 8080 } = {},
): Promise<Contender[]> {
  const memberOn = ({ name: machine, address, enter }: Node) => {
    const data = join(site.folder, machine);
    const cloud = new BenchCloud({ data, portBase, launcher, enter });
    site.running.defer(() => cloud.kill());
    const disks = ['a', 'b'].map((disk) => emptyFolder(`${data}-${disk}`));
    const place = ['--host', address, '--port-base', `${portBase}`];
    const options = [...place, ...disks.flatMap((disk) => ['--device', disk])];
    return { cloud, machine, options };
  };
  const [one, ...others] = site.nodes;
  const [first, second, third] = [memberOn(one), memberOn(others[0]), memberOn(others[1])];
  const printed = await first.cloud.command('up', '--only', 'storage', ...first.options);
  const token = / join (pileus-\S+)/.exec(printed)?.[1] ?? '';
  for (const { cloud, machine, options } of [second, third])
    await cloud.command('join', token, '--name', machine, ...options);
  const status = async () => JSON.parse(await first.cloud.query('status', '--json'));
  const polling = { clock: systemClock, everyMs: 1000, limitMs: Infinity };
  await pollUntil(polling, async () => (await status()).ring.state !== 'running');
  const { endpoints, s3 } = await first.cloud.up();
  await first.cloud.command('bucket', 'create', 'coded', '--erasure', '3+3');
  const volume = ['volume', 'create', '--name', 'bench', '--size', '1GiB', '--export', '--json'];
  const { nbd } = JSON.parse(await first.cloud.command(...volume));
  const access = { endpoint: endpoints.s3, accessKey: s3.access_key, secretKey: s3.secret_key };
  const both = {
    pids: () => [first, second, third].flatMap(({ cloud }) => cloud.pids()),
    loseNode: async () => {
      await third.cloud.kill();
      await pollUntil(polling, async () => !(await status()).healthy);
    },
  };
  const refill = async () => {
    const { devices }: CloudStatus = await status();
    let bytes = 0;
    for (const { name } of devices.filter(({ node }) => node === third.machine)) {
      const folder = emptyFolder(`${third.cloud.data}-${name}`);
      await third.cloud.command('disk', 'replace', name, folder, '--allow-shared', '--wait');
      bytes += bytesOnDisk(join(folder, 'blobs')) ?? 0;
    }
    return bytes / 1024 ** 2;
  };
  return [
    { ...both, name, access, volume: ['--ioengine=nbd', `--uri=${nbd}`], refill },
    { ...both, name: `${name} 3+3`, access: { ...access, bucket: 'coded' } },
  ];
}

function emptyFolder(path: string): string {
  fs.mkdirSync(path, { recursive: true });
  return path;
}
