/**
 * Compares the processor time that Pileus and MinIO need for the transfers of real clients.
 *
 * 1. The stores of a layout start in empty folders, and get one unmeasured round.
 * 2. In a round the client uploads to each store, and then downloads from each. The order of the
 *    stores is reversed in every other round, and each download is compared with the source.
 * 3. Every store is charged for a whole step, which ends when all of them are idle.
 */
import { createCipheriv, randomBytes } from 'node:crypto';
import * as fs from 'node:fs';
import { join, resolve } from 'node:path';
import { performance } from 'node:perf_hooks';
import { runTool } from '#common/system/tools';
import { median } from '../compare.ts';
import { settle, watchMachine } from '../processes.ts';
import { ownLauncher } from '../scale/stores/bench-cloud.ts';
import { bucketOf, type Client, clientEnvironment, clients, rcloneOverSftp } from './clients.ts';
import type { Scenario } from './scenarios.ts';
import { createCertificate, findProgram, type Store, startMinio, startPileus } from './stores.ts';

export interface TransferOptions {
  readonly rounds: number;
  readonly settle: number;
  readonly portBase: number;
  readonly folder: string;
  readonly workers?: number;
  readonly programs?: string;
  readonly checkout?: string;
}

export interface TransferRow {
  readonly name: string;
  /** By store: medians, and the processor time of each round. */
  readonly stores: Record<string, { cpu_s: number; elapsed_s: number; rounds_cpu_s: number[] }>;
}

interface Run {
  readonly options: TransferOptions;
  readonly folder: string;
  readonly signal: AbortSignal;
  readonly programs: ReadonlyMap<string, string>;
}

interface Sample {
  readonly row: string;
  readonly store: string;
  readonly cpuS: number;
  readonly elapsedS: number;
}

type Stores = readonly (readonly [name: string, store: Store])[];

/** Yields the rows of each scenario when it ends. */
export async function* benchTransfers(
  scenarios: readonly Scenario[],
  options: TransferOptions,
  { signal, log }: { readonly signal: AbortSignal; readonly log: (line: string) => void },
): AsyncGenerator<TransferRow> {
  const names = ['minio', 'rclone', ...scenarios.map(({ client }) => client)];
  const programs = new Map(names.map((name) => [name, findProgram(name, options.programs)]));
  const groups = Map.groupBy(
    scenarios,
    ({ layout, isTls, isSftp }) => `${layout} ${isTls} ${isSftp}`,
  );
  for (const group of groups.values()) {
    await using running = new AsyncDisposableStack();
    const folder = fs.mkdtempSync(join(resolve(options.folder), 'pileus-transfers-'));
    running.defer(() => fs.rmSync(folder, { recursive: true, force: true, maxRetries: 5 }));
    const run = { options, folder, signal, programs };
    let stores: Stores | undefined;
    for (const scenario of group) {
      if (stores === undefined) log('starting the stores');
      stores ??= await startStores(run, scenario, running);
      log(`measuring ${scenario.name}`);
      if (scenario.isDegraded) for (const [, store] of stores) await store.loseDrive();
      yield* rowsOf(await runScenario(run, scenario, stores));
    }
  }
}

async function startStores(
  run: Run,
  { layout, isTls, isSftp }: Scenario,
  running: AsyncDisposableStack,
): Promise<Stores> {
  const { portBase, workers, checkout } = run.options;
  const tls = isTls ? await createCertificate(run.folder) : undefined;
  const at = (name: string, port: number) => {
    const sftpPort = isSftp ? port + (name === 'minio' ? 1 : 18) : undefined;
    return {
      layout,
      tls,
      sftpPort,
      running,
      workers,
      folder: join(run.folder, name),
      portBase: port,
    };
  };
  const stores: [string, Store][] = [
    ['Pileus', await startPileus({ ...at('pileus', portBase), launcher: ownLauncher })],
    ['MinIO', await startMinio(run.programs.get('minio') ?? '', at('minio', portBase + 90))],
  ];
  if (checkout !== undefined) {
    const launcher = resolve(checkout, 'pileus');
    const port = portBase + (layout === 'cluster' ? 300 : 100);
    stores.push(['checkout', await startPileus({ ...at('checkout', port), launcher })]);
  }
  for (const [, store] of stores)
    await runClient(run, store, ['rclone', 'mkdir', `:s3:${bucketOf(store.access)}`], run.folder);
  return stores;
}

async function runScenario(run: Run, scenario: Scenario, stores: Stores): Promise<Sample[]> {
  const isRclone = scenario.isSftp && scenario.client === 'rclone';
  const client: Client = isRclone ? rcloneOverSftp : clients[scenario.client];
  const [source, copy] = [join(run.folder, 'source'), join(run.folder, 'copy')];
  for (const [, store] of stores)
    if (client.prepare !== undefined)
      await runClient(run, store, [scenario.client, ...client.prepare(store.access)], run.folder);
  const samples: Sample[] = [];
  for (let round = 0; round <= run.options.rounds; round++) {
    if (round === 0 || client.deduplicates) writeFiles(source, scenario);
    const prefix = `${scenario.name.replaceAll(' ', '-')}-${round}`;
    const order = round % 2 === 0 ? stores : stores.toReversed();
    for (const step of ['upload', 'download'] as const) {
      const folder = step === 'upload' ? source : copy;
      const measured = await measureStep(run, order, async (store) => {
        const args = client[step]({ access: store.access, folder, prefix });
        const elapsedS = await runClient(run, store, [scenario.client, ...args], source);
        if (step === 'download') await runTool(['diff', '--recursive', '--brief', source, copy]);
        fs.rmSync(copy, { recursive: true, force: true });
        return elapsedS;
      });
      const row = `${scenario.name} ${step}`;
      if (round > 0) samples.push(...measured.map((sample) => ({ ...sample, row })));
    }
  }
  return samples;
}

async function measureStep(
  { options }: Run,
  stores: Stores,
  transfer: (store: Store) => Promise<number>,
): Promise<Omit<Sample, 'row'>[]> {
  const sides = stores.map(([name, store]) => {
    const pids = store.pids();
    return { name, store, pids, used: watchMachine({ pids }), elapsedS: 0 };
  });
  for (const side of sides) side.elapsedS = await transfer(side.store);
  await settle({ location: { pids: sides.flatMap(({ pids }) => pids) }, settleS: options.settle });
  return sides.map(({ name, used, elapsedS }) => {
    return { store: name, cpuS: used().serverCpuS ?? 0, elapsedS };
  });
}

/** Returns the elapsed seconds. */
async function runClient(
  { programs, folder, signal }: Run,
  { access }: Store,
  [name = '', ...args]: readonly string[],
  cwd: string,
): Promise<number> {
  const startedMs = performance.now();
  const env = clientEnvironment(access, folder);
  await runTool([programs.get(name) ?? name, ...args], { env, cwd, signal, timeoutMs: Infinity });
  return (performance.now() - startedMs) / 1000;
}

/** Replaces the folder's files with new incompressible ones. */
export function writeFiles(
  folder: string,
  { files, fileBytes }: Pick<Scenario, 'files' | 'fileBytes'>,
): void {
  fs.rmSync(folder, { recursive: true, force: true });
  fs.mkdirSync(folder);
  const noise = createCipheriv('aes-128-ctr', randomBytes(16), randomBytes(16));
  const zeroes = Buffer.alloc(Math.min(fileBytes, 1024 * 1024));
  for (let file = 0; file < files; file++)
    for (let left = fileBytes; left > 0; left -= zeroes.length)
      fs.appendFileSync(join(folder, `file-${file}`), noise.update(zeroes.subarray(0, left)));
}

function* rowsOf(samples: readonly Sample[]): Generator<TransferRow> {
  for (const [name, ofRow] of Map.groupBy(samples, ({ row }) => row)) {
    const stores = [...Map.groupBy(ofRow, ({ store }) => store)].map(([store, rounds]) => {
      const times = rounds.map(({ cpuS }) => Number(cpuS.toFixed(2)));
      const elapsed = median(rounds.map(({ elapsedS }) => elapsedS)) ?? 0;
      return [store, { cpu_s: median(times) ?? 0, elapsed_s: elapsed, rounds_cpu_s: times }];
    });
    yield { name, stores: Object.fromEntries(stores) };
  }
}
