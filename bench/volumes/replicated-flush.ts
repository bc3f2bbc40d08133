/** Compares the CPU time of a flushed 4 KiB write on three members with Ceph RBD. */
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { runProgram, serverRoots, watchMachine } from '../processes.ts';
import { memberPids, pileus, startMembers, stopMembers } from '../scale/local-members.ts';

const help = `node bench/volumes/replicated-flush.ts [--rounds 5] [--writes 5000] [--port-base 18000] [--rbd POOL/IMAGE --ceph-pids DIR]

Starts three members on this machine, and runs fio with one flush for each 4 KiB write. Prints the processor time of the servers per write, including
the upload of segments and the trimming of journals. With --rbd, rounds alternate with that image, whose content is overwritten; CEPH_CONF selects the
cluster, and DIR has the .pid files of its daemons. The exit status is 1 if the servers of Pileus need more than half the time of Ceph's.`;

const { values } = parseArgs({
  options: {
    rounds: { type: 'string', default: '5' },
    writes: { type: 'string', default: '5000' },
    'port-base': { type: 'string', default: '18000' },
    rbd: { type: 'string' },
    'ceph-pids': { type: 'string' },
    help: { type: 'boolean', default: false },
  },
});

/** Milliseconds of processor time per write. */
interface Cost {
  readonly servers: number;
  /** Includes fio, because librbd does there what the gateway does in Pileus. */
  readonly total: number;
}

interface Contender {
  readonly name: string;
  readonly fio: readonly string[];
  readonly pids: number[];
  readonly costs: Cost[];
}

const ratioMax = 0.5;

async function startPileus(folders: readonly [string, ...string[]]): Promise<Contender> {
  const [first] = folders;
  await startMembers(folders, Number(values['port-base']));
  const volume = [
    '--name',
    'bench',
    '--size',
    '1GiB',
    '--durability',
    'replicated',
    '--export',
    '--json',
  ];
  const { nbd } = JSON.parse(await pileus(first, 'volume', 'create', ...volume));
  const pids = memberPids(folders);
  return { name: 'Pileus', fio: ['--ioengine=nbd', `--uri=${nbd}`], pids, costs: [] };
}

function findCeph(): Contender[] {
  const { rbd, 'ceph-pids': folder } = values;
  if (rbd === undefined) return [];
  if (folder === undefined) throw new Error('--rbd needs --ceph-pids');
  const [pool, image] = rbd.split('/');
  const fio = ['--ioengine=rbd', '--clientname=admin', `--pool=${pool}`, `--rbdname=${image}`];
  return [{ name: 'Ceph RBD', fio, pids: serverRoots({ pid_folder: folder }), costs: [] }];
}

async function measure({ name, fio, pids }: Contender, round: number): Promise<Cost> {
  const job = [
    '--name=flush',
    '--rw=randwrite',
    '--bs=4k',
    '--fsync=1',
    '--size=192m',
    `--randseed=${round + 1}`,
  ];
  const used = watchMachine({ pids });
  const stdout = await runProgram([
    'fio',
    ...job,
    ...fio,
    `--io_size=${4 * Number(values.writes)}k`,
    '--output-format=json',
  ]);
  const { serverCpuS = Number.NaN, generatorCpuS, otherPct } = used();
  const { total_ios: writes, iops } = JSON.parse(stdout.slice(stdout.indexOf('{'))).jobs[0].write;
  const perWrite = (seconds: number) => (1000 * seconds) / writes;
  console.log(
    `${round === 0 ? 'warm-up' : `round ${round}`}  ${name.padEnd(8)}  servers ${perWrite(serverCpuS).toFixed(2)} ms, client ${perWrite(generatorCpuS).toFixed(2)} ms, ${Math.round(iops)} writes/s, other load ${Math.round(otherPct)} %`,
  );
  return { servers: perWrite(serverCpuS), total: perWrite(serverCpuS + generatorCpuS) };
}

async function compare(contenders: readonly Contender[]): Promise<void> {
  for (const one of contenders) await measure(one, 0);
  for (let round = 1; round <= Number(values.rounds); round++)
    for (const one of contenders) one.costs.push(await measure(one, round));
  report(contenders, 'total');
  const ratio = report(contenders, 'servers');
  if (ratio !== undefined && !(ratio <= ratioMax)) process.exitCode = 1;
}

function report(contenders: readonly Contender[], part: keyof Cost): number | undefined {
  const [ours = Number.NaN, theirs] = contenders.map(
    ({ costs }) => costs.map((cost) => cost[part]).sort((a, b) => a - b)[costs.length >> 1],
  );
  const ratio = theirs === undefined ? undefined : ours / theirs;
  const versus =
    ratio === undefined ? '' : `, Ceph RBD ${theirs?.toFixed(2)} ms, ratio ${ratio.toFixed(2)}`;
  console.log(`median, ${part}: Pileus ${ours.toFixed(2)} ms${versus}`);
  return ratio;
}

if (values.help) console.log(help);
else {
  const ceph = findCeph();
  const root = fs.mkdtempSync(join(tmpdir(), 'pileus-flush-'));
  const folders = [join(root, 'm1'), join(root, 'm2'), join(root, 'm3')] as const;
  try {
    await compare([await startPileus(folders), ...ceph]);
  } finally {
    await stopMembers(folders);
    fs.rmSync(root, { recursive: true, force: true });
  }
}
