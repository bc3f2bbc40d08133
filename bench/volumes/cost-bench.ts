/** Measures the rows of `cost-rows.ts` on qemu-nbd, and on clouds with several numbers of disks. */
import * as fs from 'node:fs';
import { join, resolve } from 'node:path';
import { median } from '../compare.ts';
import { costOf, untilIdle, writtenBytesOf } from '../processes.ts';
import { launcherOf } from '../scale/stores/bench-cloud.ts';
import type { PlaceOptions } from '../side-by-side.ts';
import { runFio } from '../volume-bench.ts';
import { type CostRow, costRows, fillRow, isWrite, scatterRow } from './cost-rows.ts';
import { type CostServer, type Served, startPileus, startQemu } from './cost-servers.ts';

export interface CostOptions extends PlaceOptions {
  readonly disks: readonly number[];
  readonly span: number;
  readonly rounds: number;
  readonly rows?: RegExp;
}

export interface CostFigures {
  readonly row: string;
  readonly server: string;
  /** For each request. */
  readonly cpu_us: number;
  readonly per_s: number;
  /** On each replica's disk, for each byte of the client. */
  readonly disk_bytes: number | undefined;
}

interface Reporting {
  readonly signal: AbortSignal;
  readonly log: (line: string) => void;
}

const fioLimitS = 3600;

export async function benchCosts(
  options: CostOptions,
  reporting: Reporting,
): Promise<CostFigures[]> {
  const root = fs.mkdtempSync(join(resolve(options.folder), 'pileus-costs-'));
  const siteOf = (name: string, offset: number) => ({
    folder: join(root, name),
    port: options.portBase + offset,
    spanBytes: options.span,
  });
  const bench = new CostBench(options, reporting);
  try {
    await bench.measure(await startQemu(siteOf('qemu', 99)));
    for (const disks of options.disks) {
      await using running = new AsyncDisposableStack();
      const how = { disks, launcher: launcherOf(options.checkout) };
      await bench.measure(await startPileus(siteOf('pileus', 0), how, running));
    }
    return bench.figures;
  } finally {
    fs.rmSync(root, { recursive: true, force: true });
  }
}

class CostBench {
  readonly figures: CostFigures[] = [];
  private readonly options: CostOptions;
  private readonly reporting: Reporting;
  private runs = 0;

  constructor(options: CostOptions, reporting: Reporting) {
    this.options = options;
    this.reporting = reporting;
  }

  async measure(server: CostServer): Promise<void> {
    await server.serve(fillRow, (served) => this.round(fillRow, served));
    for (const row of costRows) {
      if (this.options.rows?.test(row.name) === false) continue;
      const rounds = await server.serve(row, (served) => this.rounds(row, served));
      const of = (figure: keyof (typeof rounds)[number]) =>
        median(rounds.map((one) => one[figure])) ?? 0;
      const disk_bytes = isWrite(row) ? of('disk_bytes') / server.replicas : undefined;
      const [cpu_us, per_s] = [of('cpu_us'), of('per_s')];
      this.figures.push({ row: row.name, server: server.name, cpu_us, per_s, disk_bytes });
      this.reporting.log(`${row.name}: ${server.name} ${cpu_us.toFixed(1)} µs`);
    }
  }

  /** A store reads past the page cache at first, so two rounds of reads are warm-ups. */
  private async rounds(row: CostRow, served: Served) {
    const warmUps = isWrite(row) || row.isOverwritten ? 1 : 2;
    const rounds = [];
    for (let round = 0; round < warmUps + this.options.rounds; round++) {
      if (row.isOverwritten) await this.round(scatterRow, served);
      rounds.push(await this.round(row, served));
    }
    return rounds.slice(warmUps);
  }

  private async round(row: CostRow, { uri, pids }: Served) {
    this.reporting.signal.throwIfAborted();
    const { span } = this.options;
    const requests = Math.ceil((span * row.share) / row.blockBytes);
    const bytes = requests * row.blockBytes;
    const args = [
      ...[`--rw=${row.pattern}`, `--bs=${row.blockBytes}`, `--iodepth=${row.depth}`],
      ...[`--size=${span}`, `--io_size=${bytes}`, '--norandommap', `--randseed=${++this.runs}`],
      ...[`--fsync=${row.flushes ? 1 : 0}`, `--end_fsync=${isWrite(row) ? 1 : 0}`],
    ];
    await untilIdle(pids);
    const before = writtenBytesOf(pids);
    let per_s = 0;
    const cpuMs = await costOf(pids, async () => {
      const job = await runFio(uri, args, fioLimitS);
      per_s = (isWrite(row) ? job.write : job.read).iops;
    });
    const disk_bytes = (writtenBytesOf(pids) - before) / bytes;
    return { cpu_us: (1000 * cpuMs) / requests, per_s, disk_bytes };
  }
}
