/**
 * Backs up a volume to a folder, and the same bytes with restic: first all, and then after 1 % has
 * changed in scattered 4 KiB. Half of each 4 KiB is zeros. It needs restic, nbdcopy and GNU time.
 *
 *   node bench/volumes/backup-bench.ts [--mib 2048] [--port-base 18000]
 */
import { randomBytes } from 'node:crypto';
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { seededRandom } from '#common';
import { readProcessFile } from '#common/system/processes';
import { dataFolder } from '#membership/folder/data-folder';
import { call } from '../../server/operator/client.ts';
import { withNbd } from '../nbd-client.ts';
import { bytesOnDisk, readProcesses, runProgram, withDescendants } from '../processes.ts';
import { countFrom, pileusServer } from './aged-servers.ts';

const mib = 2 ** 20;
const pageBytes = 4096;
const { values } = parseArgs({
  options: {
    mib: { type: 'string', default: '2048' },
    'port-base': { type: 'string', default: '18000' },
  },
});
const sizeBytes = Number(values.mib) * mib;
const root = fs.mkdtempSync(join(tmpdir(), 'pileus-backup-bench-'));
const [image, folder, repository] = [join(root, 'image'), join(root, 'ours'), join(root, 'restic')];
// The read cache is the same for every size, so that the figures for memory can be compared.
const setup = { members: 1, portBase: Number(values['port-base']), spanBytes: 512 * mib };
const server = pileusServer(join(root, 'pileus'), setup);
const say = (line: string) => process.stdout.write(`${line}\n`);

function newData(bytes: number): Buffer {
  const data = randomBytes(bytes);
  for (let at = 0; at < bytes; at += pageBytes) data.fill(0, at, at + pageBytes / 2);
  return data;
}

async function fill(uri: string): Promise<number> {
  for (let at = 0; at < sizeBytes; at += mib) fs.appendFileSync(image, newData(mib));
  await runProgram(['nbdcopy', '--flush', '--connections=1', image, uri]);
  return sizeBytes;
}

async function scatter(uri: string): Promise<number> {
  const [random, count] = [seededRandom(1), sizeBytes / pageBytes];
  const pages = new Set<number>();
  while (pages.size < count / 100) pages.add(random.below(count));
  const file = fs.openSync(image, 'r+');
  await withNbd(uri, async (client) => {
    for (const page of pages) {
      const data = newData(pageBytes);
      fs.writeSync(file, data, 0, pageBytes, page * pageBytes);
      await client.write(page * pageBytes, data);
    }
    await client.flush();
  }).finally(() => fs.closeSync(file));
  return pages.size * pageBytes;
}

/** The processor time and memory of the whole cloud, including the reads of its devices. */
async function costOf(work: () => Promise<unknown>): Promise<string> {
  const pids = [...withDescendants(readProcesses(), server.pids())];
  const peakOf = (pid: number) =>
    Number(/VmHWM:\s*(\d+)/.exec(readProcessFile(pid, 'status'))?.[1] ?? 0);
  const peakMib = () => Math.round(pids.reduce((sum, pid) => sum + peakOf(pid), 0) / 1024);
  // Resets the peak to the present size.
  for (const pid of pids) fs.writeFileSync(`/proc/${pid}/clear_refs`, '5');
  const [beforeMib, used] = [peakMib(), countFrom(server)];
  await work();
  return `${used().cpuS.toFixed(1)} s of CPU time, ${beforeMib} MiB before and ${peakMib()} at the peak`;
}

async function restic(...words: string[]): Promise<string> {
  const usage = join(root, 'usage');
  const timed = ['env', 'RESTIC_PASSWORD=bench', 'time', '-o', usage, '-f', '%U %S %M'];
  await runProgram([...timed, 'restic', '--no-cache', '--repo', repository, ...words]);
  const [userS = 0, systemS = 0, kib = 0] = fs.readFileSync(usage, 'utf8').split(' ').map(Number);
  return `${(userS + systemS).toFixed(1)} s of CPU time, ${Math.round(kib / 1024)} MiB at the peak`;
}

async function growthOf(path: string, backUp: () => Promise<string>): Promise<string> {
  const before = bytesOnDisk(path) ?? 0;
  const cost = await backUp();
  return `sent ${(((bytesOnDisk(path) ?? 0) - before) / mib).toFixed(1)} MiB, ${cost}`;
}

try {
  fs.mkdirSync(folder);
  await restic('init');
  await server.start();
  const uri = await server.create('disk', sizeBytes);
  const cloud = dataFolder(server.data);
  let backup = '';
  const backUp = async () => {
    backup = (await call(cloud, 'volume-backup', { volume: 'disk', folder })).prefix;
  };
  for (const write of [fill, scatter]) {
    say(`${((await write(uri)) / mib).toFixed(1)} MiB written`);
    await server.idle();
    say(`  Pileus: ${await growthOf(folder, () => costOf(backUp))}`);
    say(`  restic: ${await growthOf(repository, () => restic('backup', image))}`);
  }
  const verify = async () =>
    say(JSON.stringify(await call(cloud, 'volume-backup-verify', { backup, folder })));
  say(`Verified: ${await costOf(verify)}`);
} finally {
  await server.stop();
  fs.rmSync(root, { recursive: true, force: true });
}
