/** `pileus bench cluster`: its options and its table. */
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { Command, Option } from 'commander';
import { integerOption, numberOption, patternOption } from '../scale/number-options.ts';
import { interruptibly } from '../scale/stores/interruption.ts';
import { renderFigure, renderTable } from '../table.ts';
import { parseSize } from '../workload.ts';
import { type ClusterOptions, type ClusterRow, parts } from './cluster-options.ts';

const help = `
Parts:
${Object.entries(parts)
  .map(([name, about]) => `  ${name.padEnd(10)}${about}`)
  .join('\n')}

Each store runs in three network namespaces and survives the loss of one. The
"floor" is the smallest Node.js program that hashes an upload and has it synced
by three processes over TLS. MinIO has one port for nodes and clients, so with
minio-tls the clients use TLS too. That store takes only the transfers.

It needs root, 40 GB of free space, curl, fio, openssl, and these programs:
  micromamba create --yes --prefix ./peers -c conda-forge minio-server seaweedfs garage rclone restic
  apt-get install ceph-mon ceph-mgr ceph-osd radosgw
  sudo pileus bench cluster --programs ./peers/bin`;

export function clusterCommand(print: (text: string) => void, log: (line: string) => void) {
  const names = Object.keys(parts);
  const usual = names.filter((name) => name !== 'rest');
  const stores = new Option('--stores <names...>', 'stores to run (default: those installed)');
  return new Command('cluster')
    .description('start three members, and compare them with three nodes of other stores')
    .addOption(new Option('--only <parts...>', 'parts to run').choices(names).default(usual, 'all'))
    .addOption(stores.choices(['pileus', 'minio', 'minio-tls', 'seaweedfs', 'garage', 'ceph']))
    .option('--rows <pattern>', 'run only the rows that match this expression', patternOption)
    .option('--no-coded', 'leave out Pileus with 3 + 3')
    .option('--no-floor', 'leave out the floor')
    .option('--rest <minutes>', 'idle time of the part rest', numberOption(0.01, 1440), 20)
    .addOption(
      new Option(
        '--size <size>',
        'size of the large file; volumes get four times that, up to 1 GiB',
      )
        .argParser(parseSize)
        .default(256 * 1024 ** 2, '256MiB'),
    )
    .option('--rounds <n>', 'number of rounds of the main rows', integerOption(1, 100), 3)
    .option('--duration <seconds>', 'time of a round of requests', numberOption(0.2, 3600), 2)
    .option('--programs <dir>', 'folder to search for the stores and the clients before PATH')
    .option('--checkout <dir>', 'measure this checkout of Pileus instead')
    .option('--baseline <dir>', 'another checkout of Pileus, which takes turns as a further store')
    .option('--folder <dir>', 'folder for the temporary stores', tmpdir())
    .option('--json <file>', 'write the result to this file')
    .addHelpText('after', help)
    .action(async (options: ClusterOptions) => {
      const { benchCluster } = await import('./cluster-bench.ts');
      let result: readonly ClusterRow[] = [];
      await interruptibly((signal) =>
        benchCluster(options, { signal, log }, (rows) => {
          result = rows;
          if (options.json !== undefined) fs.writeFileSync(options.json, JSON.stringify({ rows }));
        }),
      );
      print(renderCluster(result));
    });
}

/** A ratio is the processor time of Pileus with replicas, divided by that of the line's store. */
export function renderCluster(rows: readonly ClusterRow[]): string {
  const heads = [
    'medians',
    'store',
    'CPU ms',
    'ratio',
    'per s',
    'p99 ms',
    'bytes between nodes',
    'disk bytes',
  ];
  const lines = rows.flatMap(({ name, stores }) =>
    Object.entries(stores).map(([store, figures], at) => {
      const label = [at === 0 ? name : '', store];
      if (figures === null) return [...label, 'failed'];
      const { cpu_ms, per_s, p99_ms, bytes_between_nodes, disk_bytes } = figures;
      const ratio = store === 'Pileus' ? undefined : (stores.Pileus?.cpu_ms ?? 0) / cpu_ms;
      const cells = [cpu_ms, ratio, per_s, p99_ms, bytes_between_nodes, disk_bytes];
      return [...label, ...cells.map((value) => (value === undefined ? '' : renderFigure(value)))];
    }),
  );
  return renderTable(heads, lines);
}
