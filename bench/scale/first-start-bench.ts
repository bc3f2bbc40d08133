/** `pileus bench first-start`: the processor time until a new store's first S3 answer. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { Command } from 'commander';
import { readProcesses, runProgram, withDescendants } from '../processes.ts';
import { judgeRatios } from '../ratios.ts';
import { renderFigure, renderTable } from '../table.ts';
import { findProgram } from '../transfers/stores.ts';
import { integerOption } from './number-options.ts';
import { untilAnswer } from './start-bench.ts';

interface Options {
  readonly package?: string;
  readonly programs: string;
  readonly portBase: number;
  readonly rounds: number;
}

interface Store {
  readonly name: string;
  /** Starts a store in the empty folder. S3 is at the port after the base. */
  command(folder: string): string[];
  env(folder: string): Record<string, string>;
  stop?(folder: string): Promise<unknown>;
}

const costMax = 3;
const keys = { access_key: 'benchmark', secret_key: 'benchmark-secret' };

export function firstStartCommand(print: (text: string) => void): Command {
  return new Command('first-start')
    .description('compare the first start of the npm package with that of MinIO')
    .option('--package <file>', "npm's tarball (default: built from this clone's last commit)")
    .option('--programs <folder>', 'where minio is', '.')
    .option('--port-base <n>', 'first of 20 ports', integerOption(1_024, 65_000), 18_080)
    .option('--rounds <n>', 'number of timed starts', integerOption(1, 100), 7)
    .action(async (options: Options) => {
      using root = fs.mkdtempDisposableSync(join(tmpdir(), 'pileus-bench-'));
      const stores = await storesOf(root.path, options);
      const samples = stores.map((): Awaited<ReturnType<typeof timeStart>>[] => []);
      // The first round fills the page cache, and the cache of the first store.
      for (let round = 0; round <= options.rounds; round++)
        for (const [at, store] of stores.entries()) {
          const sample = await timeStart(store, root.path, options.portBase);
          if (round > 0) samples[at]?.push(sample);
        }
      const medians = (field: 'cpuS' | 'elapsedS') =>
        samples.map((all) => all.map((one) => one[field]).sort((a, b) => a - b)[all.length >> 1]);
      const [costs, waits] = [medians('cpuS'), medians('elapsedS')];
      const rows = stores.map(({ name }, at) => [
        name,
        ...[costs[at], waits[at]].map((value) => renderFigure(value ?? 0)),
      ]);
      const ratio = { name: 'processor time against MinIO', limit: costMax };
      const verdict = judgeRatios([{ ...ratio, value: costs[0], reference: costs.at(-1) }]);
      print(`${renderTable(['median', 'processor s', 'elapsed s'], rows)}\n\n${verdict.text}`);
      if (!verdict.isMet) process.exitCode = 1;
    });
}

async function storesOf(root: string, options: Options): Promise<Store[]> {
  const minio = findProgram('minio', options.programs, 'first-start');
  const packer = join(import.meta.dirname, '../../tools/release/tarball.sh');
  const tarball = resolve(options.package ?? (await runProgram([packer, root])).trim());
  await runProgram(['npm', 'install', '--ignore-scripts', '--no-audit', '--prefix', root, tarball]);
  const launcher = join(root, 'node_modules/.bin/pileus');
  const { portBase } = options;
  const pileus = (name: string, cacheOf: (folder: string) => string): Store => {
    const env = (folder: string) => ({
      PILEUS_ACCESS_KEY: keys.access_key,
      PILEUS_SECRET_KEY: keys.secret_key,
      PILEUS_DATA: join(folder, 'data'),
      XDG_CACHE_HOME: cacheOf(folder),
      // This command's own launcher has set it.
      NODE_COMPILE_CACHE: '',
    });
    return {
      name,
      env,
      command: () => [launcher, 'up', '--only', 'storage', '--port-base', `${portBase}`],
      stop: (folder) => runProgram([launcher, 'down'], env(folder)),
    };
  };
  const addresses = ['--address', `127.0.0.1:${portBase + 1}`];
  addresses.push('--console-address', `127.0.0.1:${portBase + 2}`);
  return [
    pileus('Pileus', () => join(root, 'cache')),
    pileus('Pileus, first use after the installation', (folder) => join(folder, 'cache')),
    {
      name: 'MinIO',
      command: (folder) => [minio, 'server', '--certs-dir', folder, ...addresses, `${folder}/data`],
      env: () => ({
        MINIO_ROOT_USER: keys.access_key,
        MINIO_ROOT_PASSWORD: keys.secret_key,
        MINIO_UPDATE: 'off',
      }),
    },
  ];
}

/** Counts every process that the command starts, including those that have ended or detached. */
async function timeStart(store: Store, root: string, portBase: number) {
  using folder = fs.mkdtempDisposableSync(join(root, 'store-'));
  // The shell stays, and so keeps the time of its ended children.
  const script = 'trap \'kill $job; wait; exit\' TERM; "$@" & job=$!; wait; read -r _';
  const shell = spawn('sh', ['-c', script, 'sh', ...store.command(folder.path)], {
    env: { ...process.env, ...store.env(folder.path) },
    stdio: ['pipe', 'ignore', 'ignore'],
  });
  const ended = once(shell, 'exit');
  try {
    const endpoints = { s3: `http://127.0.0.1:${portBase + 1}` };
    const elapsedS = (await untilAnswer({ endpoints, s3: keys })) / 1000;
    const processes = readProcesses();
    const pidFile = join(folder.path, 'data/run/pid');
    const detached = fs.existsSync(pidFile) ? fs.readFileSync(pidFile, 'utf8') : '';
    const pids = withDescendants(processes, [shell.pid ?? 0, Number.parseInt(detached, 10)]);
    const cpuS = pids.values().reduce((sum, pid) => sum + (processes.get(pid)?.cpuS ?? 0), 0);
    return { cpuS, elapsedS };
  } finally {
    shell.kill();
    await ended;
    await store.stop?.(folder.path);
  }
}
