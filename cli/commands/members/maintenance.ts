/** `pileus maintenance …`: takes one machine out of service, and returns it. */

import { Command } from 'commander';
import { Failure, isFailure } from '#common/failure';
import { commandName } from '#common/system/environment';
import type { MaintenanceStatus } from '#membership/call-types';
import { call } from '#server/operator/client';
import { runnable } from '../../hints.ts';
import { pollController } from '../../poll-controller.ts';
import { step } from '../../progress.ts';
import { waitWithin } from '../../wait.ts';
import {
  type DataOptions,
  dataOption,
  folderOf,
  groupCommand,
  jsonOption,
  type OutputOptions,
  print,
  secondsArgument,
} from '../options.ts';
import { printableText } from '../printable.ts';

interface StartOptions extends OutputOptions {
  readonly reason?: string;
  readonly leaveServers?: boolean;
  readonly timeout: number;
}

export function maintenanceCommand(): Command {
  const start = new Command('start')
    .description(
      'move the controller, the virtual IP and all servers off a machine, and wait until it may be stopped',
    )
    .argument('<name>', 'the machine, as `status` lists it')
    .option('--reason <text>', 'shown in status')
    .option('--leave-servers', 'do not migrate its servers; they stop with the machine')
    .option('--timeout <duration>', 'how long to wait', secondsArgument(1, 86_400), 3600)
    .addOption(dataOption())
    .addOption(jsonOption())
    .action(async (name: string, options: StartOptions) => {
      const { reason, leaveServers } = options;
      const request = { name, reason, leaveServers };
      await call(folderOf(options), 'maintenance-start', request).catch((error: unknown) => {
        // An earlier request for this maintenance has moved the controller meanwhile.
        if (!isFailure(error) || error.code !== 'not-the-controller') throw error;
        return pollController(folderOf(options), 'maintenance-start', request);
      });
      const maintenance = await waitUntilActive(name, options);
      const text = `${name} is in maintenance and may be stopped. Afterwards, run: ${commandName} maintenance end ${name}`;
      print(options.json === true ? maintenance : runnable(text));
    });
  const end = new Command('end')
    .description('return a machine to service; migrated servers stay where they are')
    .argument('<name>')
    .addOption(dataOption())
    .action(async (name: string, options: DataOptions) => {
      await call(folderOf(options), 'maintenance-end', { name });
      print(`The maintenance of ${name} has ended.`);
    });
  return groupCommand('maintenance', 'take one machine of a cluster out of service', [start, end]);
}

/** The controller continues if this is interrupted. */
async function waitUntilActive(name: string, options: StartOptions): Promise<MaintenanceStatus> {
  const folder = folderOf(options);
  let pending = '';
  const polling = { everyMs: 1_000, limitMs: options.timeout * 1000 };
  const active = await waitWithin(polling, async (line) => {
    const maintenance = await pollController(folder, 'maintenance-show', { name });
    if (maintenance.state === 'active') return maintenance;
    pending = maintenance.pending.join('; ') || 'handing over its roles';
    line.show(step(printableText(`${name}: ${pending},`)));
    return undefined;
  });
  if (active !== undefined) return active;
  const message = `${name} is still entering maintenance: ${pending}. Repeat the command to wait longer, or run ${commandName} maintenance end ${name}`;
  throw new Failure('busy', 'maintenance-pending', message);
}
