/** `pileus bench disks`: its options and its tables. */
import { Command, Option } from 'commander';
import { Failure } from '#common';
import { judgeRatios, type Ratio, type Verdict } from '../ratios.ts';
import { numberOption } from '../scale/number-options.ts';
import { interruptibly } from '../scale/stores/interruption.ts';
import { conclude, placeOptions } from '../side-by-side.ts';
import { renderTable } from '../table.ts';
import { selectScenarios } from '../transfers/scenarios.ts';
import type { DiskRow, DisksOptions } from './disks-bench.ts';
import { type Step, type StoreName, stepsOf, storeNames } from './steps.ts';

const bytesRatioMax = 1.5;

const help = `
Rows:
${stepsOf(1)
  .map(({ name }) => `  ${name}`)
  .join('\n')}

Stores: Pileus with three "replicas", Pileus "coded" as 2 + 2, and "minio" with 2 + 2.
A disk transfers 180 MB/s and seeks in 8 ms. The limits apply to the default --scale.
The exit status is 1 if one is missed, or if a request fails.

It needs root, /dev/fuse, 12 GB of free space, and these programs:
  apt-get install xfsprogs fio curl
  micromamba create --yes --prefix ./peers -c conda-forge minio-server rclone
  sudo pileus bench disks --programs ./peers/bin --only 'download 48MiB' volume`;

export function disksCommand(print: (text: string) => void, log: (line: string) => void) {
  const stores = new Option('--stores <names...>', 'stores to run');
  const command = new Command('disks')
    .description('start Pileus and MinIO on four modelled hard disks, and compare their busy time')
    .option('--only <words...>', 'run the rows whose names have all words of one argument')
    .addOption(stores.choices(storeNames).default(storeNames, 'all'))
    .option('--scale <factor>', 'multiplies the files and the volume', numberOption(0.01, 20), 1);
  return placeOptions(command)
    .addHelpText('after', help)
    .action(async (options: DisksOptions) => {
      const steps = selectSteps(options);
      const { benchDisks } = await import('./disks-bench.ts');
      const rows = await interruptibly((signal) => benchDisks(steps, { ...options, signal, log }));
      print(conclude(options, rows, judgeDisks(steps, rows)));
    });
}

/** Includes the steps that write the data of the selected ones. */
export function selectSteps(options: Pick<DisksOptions, 'only' | 'scale' | 'stores'>): Step[] {
  const { scale, stores, only = [] } = options;
  const all = stepsOf(scale).filter((step) => step.stores.some((one) => stores.includes(one)));
  const unknown = only.find((filter) => selectScenarios(all, [filter]).length === 0);
  if (unknown !== undefined) {
    const message = `No row of these stores matches "${unknown}". Change --only or --stores`;
    throw new Failure('invalid', 'bench-empty', message);
  }
  const selected = selectScenarios(all, only).flatMap((step) => [step, ...(step.needs ?? [])]);
  return all.filter((step) => selected.includes(step));
}

export function judgeDisks(steps: readonly Step[], rows: readonly DiskRow[]): Verdict {
  const stores = [...new Set(rows.map(({ store }) => store))];
  const cellOf = (name: string, store: StoreName) => {
    const row = rows.find((one) => one.name === name && one.store === store);
    if (row === undefined) return '';
    return row.error ? 'failed' : `${row.busy_s.toFixed(1)} · ${row.elapsed_s.toFixed(1)}`;
  };
  const lines = steps.map(({ name }) => [name, ...stores.map((store) => cellOf(name, store))]);
  const { text, isMet } = judgeRatios(steps.flatMap((step) => [...ratiosOf(step, rows)]));
  const errors = rows.flatMap(({ name, store, error }) =>
    error === undefined ? [] : `${name} failed on ${store}: ${error}`,
  );
  const table = renderTable(['modelled disks: busy s · elapsed s', ...stores], lines);
  return { text: [table, text, ...errors].join('\n\n'), isMet: isMet && errors.length === 0 };
}

function* ratiosOf(step: Step, all: readonly DiskRow[]): Generator<Ratio> {
  const rows = all.filter(({ name, error }) => name === step.name && error === undefined);
  const minio = rows.find(({ store }) => store === 'minio');
  for (const { store, busy_s, elapsed_s, bytes_alone_s: reference } of rows.filter(
    (row) => row !== minio,
  )) {
    const of = (what: string, limit: number) => ({
      name: `${step.name}, ${store}: ${what}`,
      limit,
    });
    if (store === 'coded' && step.minioRatioMax !== undefined)
      yield {
        ...of('busy, against MinIO', step.minioRatioMax),
        value: busy_s,
        reference: minio?.busy_s,
      };
    yield { ...of('busy, against its bytes', bytesRatioMax), value: busy_s, reference };
    if (step.elapsedRatioMax !== undefined)
      yield {
        ...of('elapsed, against one disk', step.elapsedRatioMax),
        value: elapsed_s,
        reference,
      };
  }
}
