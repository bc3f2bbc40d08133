/** Compares the CPU time of a PUT on three members with that of another store. See `help`. */
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { compareRows, renderComparison } from '../compare.ts';
import { measure } from '../measure.ts';
import { objectPreset } from '../presets.ts';
import { renderRows } from '../table.ts';
import { parseTarget, type Target } from '../target.ts';
import { memberPids, pileus, startMembers, stopMembers } from './local-members.ts';

const help = `node bench/scale/three-members.ts PEER.json [--rounds 5] [--duration 4] [--warm-up 6] [--port-base 18000] [--folder DIR] [--json FILE]

Starts three members on this machine, which reach each other over TCP with mutual TLS, and sends PUTs of 4 KiB and of 1 MiB to the first, 32 at a time.
Rounds alternate with the peer: a running S3 store with three nodes and three synced copies, whose target file (docs/formats/bench-result.md) lists all
its processes. The members' data goes into a temporary folder below DIR, which should be on the peer's disk. Prints the processor time of all server
processes per PUT. The exit status is 1 if a request fails, or if Pileus needs more than a third of the peer's time for either size.`;

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    rounds: { type: 'string', default: '5' },
    duration: { type: 'string', default: '4' },
    'warm-up': { type: 'string', default: '6' },
    'port-base': { type: 'string', default: '18000' },
    folder: { type: 'string', default: tmpdir() },
    json: { type: 'string' },
    help: { type: 'boolean', default: false },
  },
});

const workloads = ['PUT 4 KiB ×32', 'PUT 1 MiB ×32'];
const ratioMax = 1 / 3;

function numberOf(option: 'rounds' | 'duration' | 'warm-up' | 'port-base'): number {
  const value = Number(values[option]);
  if (!(value > 0)) throw new Error(`--${option} must be a positive number`);
  return value;
}

/** Whether the goal is met. */
async function compare(ours: Target, peer: Target): Promise<boolean> {
  const pace = { durationS: numberOf('duration'), warmUpS: numberOf('warm-up'), workers: 1 };
  const rows = await measure([ours, peer], {
    objects: () => objectPreset('peers', pace).filter(({ name }) => workloads.includes(name)),
    volumes: () => [],
    rounds: numberOf('rounds'),
    retries: 0,
    container: 'three-members',
    workers: pace.workers,
    deletes: 0,
    keep: false,
    overwrite: false,
    json: values.json,
    say: (line) => console.error(line),
  });
  const names = [ours.name ?? '', peer.name ?? ''] as const;
  const compared = compareRows(rows, ...names);
  console.log(`${renderRows(rows)}\n\n${renderComparison(compared, ...names)}\n`);
  const ratios = compared.map(({ workload, cpuRatio = Number.NaN }) => {
    console.log(`${workload}: ${(1 / cpuRatio).toFixed(2)} of the peer's processor time`);
    return 1 / cpuRatio;
  });
  return (
    ratios.every((ratio) => ratio <= ratioMax) && rows.every(({ total }) => total.errors === 0)
  );
}

async function main(peerFile: string): Promise<void> {
  const peer = parseTarget(peerFile, { dialect: 's3' });
  if (peer.server?.pids === undefined && peer.server?.pid_folder === undefined)
    throw new Error(`${peerFile} names no processes: add server.pids or server.pid_folder`);
  const root = fs.mkdtempSync(join(values.folder, 'pileus-members-'));
  const folders = [join(root, 'm1'), join(root, 'm2'), join(root, 'm3')] as const;
  try {
    await startMembers(folders, numberOf('port-base'));
    const { endpoints, s3 } = JSON.parse(await pileus(folders[0], 'up', '--json'));
    const server = { pids: memberPids(folders) };
    const ours: Target = {
      kind: 's3',
      name: 'three members',
      endpoint: endpoints.s3,
      ...s3,
      server,
    };
    if (!(await compare(ours, peer))) process.exitCode = 1;
  } finally {
    await stopMembers(folders);
    fs.rmSync(root, { recursive: true, force: true });
  }
}

const [peerFile] = positionals;
if (values.help || peerFile === undefined) {
  console.log(help);
  if (!values.help) process.exitCode = 2;
} else await main(peerFile);
