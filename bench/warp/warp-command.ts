/** `pileus bench warp`: its options, its stores and its verdict. */
import { Command } from 'commander';
import { startMinioNodes, startRustfs } from '../cluster/peers.ts';
import { compareRows } from '../compare.ts';
import {
  type LocalRun,
  localOptions,
  measureLocalStores,
  pileusWith,
  type StartStore,
} from '../local-stores.ts';
import { judgeRatios, type Verdict } from '../ratios.ts';
import type { Row } from '../result.ts';
import { integerOption } from '../scale/number-options.ts';
import { concludeRows } from '../side-by-side.ts';
import { findProgram } from '../transfers/stores.ts';
import { type MixOptions, warpMixes } from './mixes.ts';

interface WarpOptions extends LocalRun, MixOptions {
  readonly only?: readonly string[];
  readonly rustfs?: string;
}

const costMax = 0.6;

const help = `
Rows: get, mixed and put, each with 4 KiB and with 10 MiB, and list. Of the operations of mixed,
45 % are GET, 30 % HEAD, 15 % PUT and 10 % DELETE. An operation of list reads one client's folder.

Every store has its default settings and one drive, and keeps what is written until the end.
The exit status is 1 if a request fails or a limit is missed. It needs curl and MinIO:
  micromamba create --yes --prefix ./peers -c conda-forge minio-server
  pileus bench warp --programs ./peers/bin`;

export function warpCommand(print: (text: string) => void, log: (line: string) => void) {
  const objects = integerOption(1, 250_000);
  const command = new Command('warp')
    .description("start Pileus and MinIO, and compare them in the workloads of MinIO's warp")
    .option('--only <texts...>', 'run only rows whose name contains one of these texts')
    .option('--rustfs <program>', 'also measure this program of RustFS')
    .option('--objects <n>', 'small objects to read; four times as many are listed', objects, 2500)
    .option('--large-objects <n>', 'objects of 10 MiB to read', objects, 100);
  return localOptions(command, { clients: 20, rounds: 1 })
    .addHelpText('after', help)
    .action(async (options: WarpOptions) => {
      const workloads = warpMixes(options).filter(
        ({ name }) => options.only?.some((text) => name.includes(text)) ?? true,
      );
      const rows = await measureLocalStores(storesOf(options), workloads, options, log);
      print(concludeRows(rows, judgeWarp(rows)));
    });
}

function storesOf({ programs, rustfs, checkout }: WarpOptions): Record<string, StartStore> {
  const minio = findProgram('minio', programs, 'warp');
  const rust = rustfs === undefined ? undefined : findProgram(rustfs, '.', 'warp');
  return {
    Pileus: pileusWith(checkout),
    MinIO: (site, port) => startMinioNodes(site, minio, port),
    ...(rust !== undefined && { RustFS: (site, port) => startRustfs(site, rust, port) }),
  };
}

/** Compares each row with the peer that is cheapest in it, and with the peer that is fastest. */
export function judgeWarp(rows: readonly Row[]): Verdict {
  const peers = new Set(rows.map(({ target }) => target)).difference(new Set(['Pileus']));
  const pairs = [...peers].flatMap((peer) =>
    compareRows(rows, 'Pileus', peer).map((pair) => ({ ...pair, peer })),
  );
  return judgeRatios(
    [...Map.groupBy(pairs, ({ workload }) => workload)].flatMap(([workload, all]) => {
      const cheapest = all.reduce((a, b) => ((b.cpuB ?? 0) < (a.cpuB ?? 0) ? b : a));
      const fastest = all.reduce((a, b) => (b.opsB > a.opsB ? b : a));
      return [
        {
          name: `${workload}: CPU time against ${cheapest.peer}`,
          value: cheapest.cpuA,
          reference: cheapest.cpuB,
          limit: costMax,
        },
        {
          name: `${workload}: rate of ${fastest.peer} against Pileus`,
          value: fastest.opsB,
          reference: fastest.opsA,
          limit: 1,
        },
      ];
    }),
  );
}
