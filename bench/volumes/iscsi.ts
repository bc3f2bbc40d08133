/** Compares a volume over iSCSI with tgt on a plain file. See `help`. */
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { ensurePackages } from '#common/system/packages';
import { lun, Tgt } from '../../block-gateway/iscsi/tgt.ts';
import { runProgram } from '../processes.ts';
import { pileus } from '../scale/local-members.ts';

const help = `node bench/volumes/iscsi.ts [--mib 256] [--rounds 3] [--port-base 18000]

As root. Starts a cloud, and a second tgtd with the same options on a file of the same disk. Runs qemu-img bench against each in turn, and
prints the median requests per second. Writes are durable on both: each is sent with FUA or followed by a flush.`;

const { values } = parseArgs({
  options: {
    mib: { type: 'string', default: '256' },
    rounds: { type: 'string', default: '3' },
    'port-base': { type: 'string', default: '18000' },
    help: { type: 'boolean', default: false },
  },
});

const mib = Number(values.mib);
const workloads = [
  { name: 'write 1 MiB, depth 4', count: mib, options: '-w -s 1M -d 4' },
  { name: 'read 1 MiB, depth 4', count: mib, options: '-s 1M -d 4' },
  { name: 'write 4 KiB, depth 1', count: 8 * mib, options: '-w -s 4k -S 124k -d 1' },
  { name: 'write 4 KiB, depth 16', count: 8 * mib, options: '-w -s 4k -S 124k -d 16' },
  { name: 'read 4 KiB, depth 16', count: 32 * mib, options: '-s 4k -S 124k -d 16' },
];

async function compare(uris: Readonly<Record<string, string>>): Promise<void> {
  for (const { name, count, options } of workloads) {
    const sides = Object.entries(uris).map(([side, uri]) => ({ side, uri, rates: [] as number[] }));
    for (let round = 0; round < Number(values.rounds); round++)
      for (const { uri, rates } of sides) {
        const stdout = await runProgram([
          'qemu-img',
          ...`bench -f raw -t directsync --pattern 7 -c ${count} ${options}`.split(' '),
          uri,
        ]);
        rates.push(Math.round(count / Number(/completed in ([\d.]+)/.exec(stdout)?.[1])));
      }
    const medians = sides.map(
      ({ side, rates }) => `${side} ${rates.sort((a, b) => a - b)[rates.length >> 1]}/s`,
    );
    process.stdout.write(`${name}: ${medians.join(', ')}\n`);
  }
}

async function main(): Promise<void> {
  ensurePackages(['qemu-utils', 'qemu-block-extra'], 'the iSCSI benchmark');
  const folder = fs.mkdtempSync(join(tmpdir(), 'pileus-iscsi-'));
  const run = (command: string) => pileus(join(folder, 'data'), ...command.split(' '));
  const tgt = new Tgt(folder);
  try {
    await run(`up --only storage --port-base ${values['port-base']}`);
    await run(`volume create --name disk --size ${mib}MiB`);
    const { uri, password } = JSON.parse(await run('volume export disk --iscsi --json'));
    const path = join(folder, 'file');
    await runProgram(['truncate', '-s', `${mib}M`, path]);
    const port = Number(values['port-base']) + 19;
    const target = { tid: 1, iqn: 'iqn.2010-10.org.openstack:file', username: 'bench' };
    await tgt.start({ host: '127.0.0.1', port }, [target]);
    await tgt.serve(target, { path, password, serial: '1', readOnly: false });
    await compare({
      Pileus: uri,
      file: `iscsi://bench%${password}@127.0.0.1:${port}/${target.iqn}/${lun}`,
    });
  } finally {
    tgt.kill();
    await run('down');
    fs.rmSync(folder, { recursive: true });
  }
}

if (values.help) process.stdout.write(`${help}\n`);
else await main();
