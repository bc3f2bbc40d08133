/** `pileus demo`: a tour of a temporary cloud, with a printed transcript. */
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Command, Option } from 'commander';
import { Failure } from '#common/failure';
import { signalPid } from '#common/system/processes';
import type { ServiceSet } from '#membership/endpoints';
import { dataFolder, findRunningPid, guestsFolders } from '#membership/folder/data-folder';
import { runStorageTour } from '../demo/storage-tour.ts';
import { runDemoTour } from '../demo/tour.ts';
import { findPortBase } from '../free-ports.ts';
import { waitFor } from '../wait.ts';
import { integerArgument, print } from './options.ts';

interface DemoOptions {
  readonly keep?: boolean;
  readonly only: ServiceSet;
  readonly portBase?: number;
}

export function demoCommand(): Command {
  return new Command('demo')
    .description('demonstrate networks, servers, volumes and crash recovery on a temporary cloud')
    .addOption(
      new Option(
        '--only <services>',
        'storage: demonstrate only buckets, volumes and crash recovery, without root',
      )
        .choices(['storage', 'all'])
        .default('all'),
    )
    .option('--keep', 'leave the data folder of the demonstration in place')
    .option('--port-base <n>', 'first port (default: a free one)', integerArgument(1024, 65_000))
    .action(async (options: DemoOptions) => {
      if (options.only === 'all' && process.getuid?.() !== 0)
        throw new Failure(
          'denied',
          'demo-needs-root',
          'The demo needs root to set up networks and build the guest image: run it as root, or add --only storage',
        );
      const folder = fs.mkdtempSync(join(tmpdir(), 'pd-'));
      const data = join(folder, 'data');
      try {
        const portBase = options.portBase ?? (await findPortBase());
        await (options.only === 'all' ? runDemoTour : runStorageTour)({
          folder,
          portBase,
          say: print,
        });
      } finally {
        await endAll(data);
        if (options.keep === true) print(`The data is in ${data}`);
        else fs.rmSync(folder, { recursive: true, force: true });
      }
    });
}

/** Stops what a failed tour left running, since guests normally outlive the cloud's process. */
async function endAll(data: string): Promise<void> {
  if (!fs.existsSync(data)) return;
  const folder = dataFolder(data);
  const { runningGuests } = await import('#compute-hooks');
  for (const pid of guestsFolders(folder).flatMap(runningGuests)) signalPid(pid, 'SIGKILL');
  const pid = findRunningPid(folder);
  if (pid === undefined) return;
  signalPid(pid, 'SIGTERM');
  await waitFor(50, () => findRunningPid(folder) === undefined);
}
