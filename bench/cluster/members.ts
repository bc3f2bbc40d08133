/** Three members of Pileus with two devices each: a column for replicas, and one for 3 + 3. */

import * as fs from 'node:fs';
import { join } from 'node:path';
import { pollUntil, systemClock } from '#common';
import type { ServiceSet } from '#membership/endpoints';
import type { CloudStatus } from '#membership/status/cloud-status';
import { bytesOnDisk } from '../processes.ts';
import { accessOf, BenchCloud } from '../scale/stores/bench-cloud.ts';
import type { Contender, Node, Site } from './nodes.ts';

interface CloudOptions {
  readonly portBase: number;
  readonly settings?: object | undefined;
  readonly only?: ServiceSet | undefined;
}

const polling = { clock: systemClock, everyMs: 1000, limitMs: Infinity };

const statusOf = async (cloud: BenchCloud) => JSON.parse(await cloud.query('status', '--json'));

/** Spreads the replicas over a member on each node. A single member has the default devices. */
export async function startCloud(site: Site, launcher: string, options: CloudOptions) {
  const { portBase, settings, only } = options;
  const memberOn = ({ name: machine, address, enter }: Node) => {
    const data = join(site.folder, machine);
    const cloud = new BenchCloud({ data, portBase, launcher, enter, only });
    site.running.defer(() => cloud.kill());
    const place = () => [
      ...['--host', address, '--port-base', `${portBase}`],
      ...['a', 'b'].flatMap((disk) => ['--device', emptyFolder(`${data}-${disk}`)]),
    ];
    return { cloud, machine, place };
  };
  const [first, others] = [memberOn(site.nodes[0]), site.nodes.slice(1).map(memberOn)];
  const api = site.tls && { tls: true, ...site.tls, publicCaFile: site.tls.certificateFile };
  // One copy on each machine, as the peers keep. A join raises the number to three.
  first.cloud.configure({ api, cloud: { replicas: 1 }, ...settings });
  if (others.length > 0) {
    const printed = await first.cloud.command('up', '--only', 'storage', ...first.place());
    const token = / join (pileus-\S+)/.exec(printed)?.[1] ?? '';
    for (const { cloud, machine, place } of others)
      await cloud.command('join', token, '--name', machine, ...place());
    await pollUntil(polling, async () => (await statusOf(first.cloud)).ring.state !== 'running');
  }
  const pids = () => [first, ...others].flatMap(({ cloud }) => cloud.pids());
  return { first, last: others.at(-1) ?? first, pids };
}

export async function startMembers(
  site: Site,
  launcher: string,
  { name = 'Pileus', portBase = 8080 } = {},
): Promise<Contender[]> {
  const { first, last: third, pids } = await startCloud(site, launcher, { portBase });
  const status = () => statusOf(first.cloud);
  const access = accessOf(await first.cloud.up());
  await first.cloud.command('bucket', 'create', 'coded', '--erasure', '3+3');
  const volume = ['volume', 'create', '--name', 'bench', '--size', '1GiB', '--export', '--json'];
  const { nbd } = JSON.parse(await first.cloud.command(...volume));
  const both = {
    pids,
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
