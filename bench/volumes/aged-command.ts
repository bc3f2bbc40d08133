/** `pileus bench volume --aged`: its options, and its table of figures and limits. */
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Command } from 'commander';
import { Failure } from '#common';
import { integerOption } from '../scale/number-options.ts';
import { parseSize } from '../workload.ts';
import { type AgedFigures, measureAging } from './aged-bench.ts';
import { type AgedServer, pileusServer, qcow2Server } from './aged-servers.ts';
import { measureSchedules, type ScheduleFigures } from './schedule-bench.ts';

export interface AgedOptions {
  readonly span: string;
  readonly members: number;
  readonly idle: number;
  readonly portBase: number;
  readonly json?: string;
}

const mib = 2 ** 20;
const ownOptions = ['aged', 'members', 'idle', 'portBase'];
const sharedOptions = ['span', 'json'];

export function agedOptions(command: Command): Command {
  return command
    .option('--aged', 'start a cloud and qemu-nbd, and measure volumes that were overwritten')
    .option('--members <n>', 'with --aged: members of that cloud', integerOption(1, 9), 1)
    .option(
      '--idle <seconds>',
      'with --aged: pause after the overwrites',
      integerOption(0, 86_400),
      600,
    )
    .option(
      '--port-base <port>',
      'with --aged: its first port',
      integerOption(1024, 64_000),
      18_000,
    );
}

/** Refuses a URI with `--aged`, its absence without, and options that would have no effect. */
export function checkAgedOptions(command: Command, uri: string | undefined): void {
  const isAged = command.getOptionValue('aged') === true;
  const stray = command.options.find((option) => {
    const name = option.attributeName();
    const applies = sharedOptions.includes(name) || ownOptions.includes(name) === isAged;
    return !applies && command.getOptionValueSource(name) === 'cli';
  });
  if (isAged === (uri !== undefined))
    throw misused('Give either the URI of a volume, or --aged, which creates its own volumes');
  if (stray !== undefined)
    throw misused(`${stray.long} has no effect ${isAged ? 'with' : 'without'} --aged. Remove it`);
}

const misused = (message: string) => new Failure('invalid', 'bench-options', message);

export async function benchAged(
  options: AgedOptions,
  say: (line: string) => void,
): Promise<string> {
  const spanBytes = parseSize(options.span);
  if (spanBytes < 64 * mib || spanBytes % mib !== 0)
    throw misused('With --aged, --span must be a whole number of MiB, and at least 64MiB');
  const root = fs.mkdtempSync(join(tmpdir(), 'pileus-aged-'));
  const ours = pileusServer(join(root, 'pileus'), { ...options, spanBytes });
  const theirs = qcow2Server(join(root, 'qcow2'));
  const stop = async (...servers: AgedServer[]) => {
    for (const server of servers) await server.stop();
    fs.rmSync(root, { recursive: true, force: true });
  };
  const interrupt = () => void stop(theirs, ours).finally(() => process.exit(130));
  process.once('SIGINT', interrupt).once('SIGTERM', interrupt);
  try {
    // qemu-nbd does nothing while it is idle.
    const reference = await measureAging(theirs, { spanBytes, idleS: 0, say });
    await ours.start();
    const setup = { spanBytes, idleS: options.idle, say };
    const figures = await measureAging(ours, setup);
    const schedules = await measureSchedules(ours, setup);
    const servers = [figures, reference];
    const result = { span_bytes: spanBytes, idle_s: options.idle, servers, schedules };
    if (options.json !== undefined) fs.writeFileSync(options.json, `${JSON.stringify(result)}\n`);
    return `${renderAged(figures, reference, spanBytes)}\n${renderSchedules(schedules)}`;
  } finally {
    process.off('SIGINT', interrupt).off('SIGTERM', interrupt);
    await stop(theirs, ours);
  }
}

export function renderAged(ours: AgedFigures, theirs: AgedFigures, spanBytes: number): string {
  const { scan, write_p99_9_ms: p99_9 } = ours;
  const spaceMax = (times: number) => (times * spanBytes) / mib + 64;
  const rows: readonly (readonly [string, (of: AgedFigures) => number, number?])[] = [
    ['Sequential read, new: µs for each MiB', (of) => of.scan.new.cpu_us],
    ['  right after the overwrites', (of) => of.scan.aged.cpu_us, 4 * scan.new.cpu_us],
    ['  after the pause', (of) => of.scan.rested.cpu_us, 1.5 * scan.new.cpu_us],
    ['Read calls for each MiB, new', (of) => of.scan.new.read_calls],
    ['  right after the overwrites', (of) => of.scan.aged.read_calls],
    ['  after the pause', (of) => of.scan.rested.read_calls, 1.5 * scan.new.read_calls],
    ['MiB for each replica, peak', (of) => of.space_bytes.peak / mib, spaceMax(2)],
    ['  with deleted files that are kept for reuse', (of) => of.space_bytes.peak_on_disk / mib],
    ['  all files after the pause', (of) => of.space_bytes.rested / mib, spaceMax(1.25)],
    ['Written for each byte and replica, uniform', (of) => of.written.uniform, 3],
    ['  skewed 80/20', (of) => of.written.skewed, 2],
    ['Written for each byte of a nearly idle guest', (of) => of.written.idle, 15],
    ['Random read of 4 KiB: µs', (of) => of.random_read_cpu_us, 1.25 * theirs.random_read_cpu_us],
    ['99.9th percentile of writes, new: ms', (of) => of.write_p99_9_ms.before],
    ['  while the cleaner runs', (of) => of.write_p99_9_ms.aged, 3 * p99_9.before],
    ['Writes a second, new', (of) => of.writes_per_s.before],
    ['  while the cleaner runs', (of) => of.writes_per_s.aged],
  ];
  const lines = rows.map(([title, pick, most]) =>
    line(title, text(pick(ours)), limit(pick(ours), most), text(pick(theirs))),
  );
  return [line('', ours.server, 'at most', theirs.server), ...lines].join('\n');
}

export function renderSchedules(schedules: readonly ScheduleFigures[]): string {
  const baseline = schedules.find(({ snapshots }) => snapshots === 0)?.read_calls ?? Number.NaN;
  const lines = schedules.flatMap(({ snapshots, referred_bytes, stored_bytes, read_calls }) => {
    const [referred, stored] = [referred_bytes / mib, stored_bytes / mib];
    const title = `Snapshots: ${snapshots}. MiB for ${text(referred)} MiB of data`;
    const callsMax = snapshots === 1 ? 2 * baseline : undefined;
    return [
      line(title, text(stored), limit(stored, 1.5 * referred + 64)),
      line('  read calls for each MiB', text(read_calls), limit(read_calls, callsMax)),
    ];
  });
  return lines.join('\n');
}

const text = (value: number) => (value >= 100 ? value.toFixed(0) : value.toPrecision(3));

const limit = (value: number, most: number | undefined) =>
  most === undefined ? '' : `${value > most ? 'MISSED ' : ''}${text(most)}`;

const line = (title: string, ...cells: string[]) =>
  [title.padEnd(46), ...cells.map((cell) => cell.padStart(19))].join('').trimEnd();
