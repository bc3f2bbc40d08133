/** `pileus container …`: imports, and the shards of large containers. */
import type { Command } from 'commander';
import type { ShardState } from '#objects';
import { call } from '#server/operator/client';
import { waitFor } from '../wait.ts';
import {
  cloudCommand,
  folderOf,
  groupCommand,
  integerArgument,
  type OutputOptions,
  print,
} from './options.ts';
import { importCommand } from './regions/import.ts';

interface Options extends OutputOptions {
  readonly wait?: boolean;
  readonly shards?: number;
}

export function renderShards({ account, container, shards, moving }: ShardState): string {
  const path = `${account}/${container}`;
  if (moving === undefined) return `${path}  ${shards} shard${shards === 1 ? '' : 's'}`;
  const step =
    moving.step === 'prepare' ? 'notifying the API nodes' : `${moving.rowsMoved} rows moved`;
  const pause =
    moving.pausedBecause === undefined ? '' : `, paused because ${moving.pausedBecause}`;
  return `${path}  from ${shards} to ${moving.shards} shards: ${step}${pause}`;
}

export function containerCommand(): Command {
  return groupCommand('container', 'import containers, and manage the shards of large ones', [
    importCommand(),
    command(
      'show',
      'show the objects and shards of a container, and the progress of a change',
    ).action(async (account: string, container: string, options: Options) => {
      const state = await call(folderOf(options), 'container-show', { account, container });
      const text = `${renderShards(state)}, ${state.objects} objects, ${state.bytes} bytes`;
      print(options.json === true ? state : text);
    }),
    change('split', "increase a container's number of shards, online", 'four times as many'),
    change('merge', "reduce a container's number of shards, online", '1'),
  ]);
}

function command(name: string, about: string): Command {
  return cloudCommand(name, about)
    .argument('<account>', 'the account, as AUTH_… in Swift URLs')
    .argument('<container>', 'the container, or bucket');
}

function change(name: 'split' | 'merge', about: string, usual: string): Command {
  return command(name, about)
    .option('--shards <n>', `number of shards (default: ${usual})`, integerArgument(1, 256))
    .option('--wait', 'wait until the change has finished')
    .action(async (account: string, container: string, options: Options) => {
      const { shards } = options;
      const target = { account, container };
      let state = await call(folderOf(options), `container-${name}`, { ...target, shards });
      if (options.wait === true && state.moving !== undefined)
        state = await waitFor(500, async () => {
          const current = await call(folderOf(options), 'container-show', target);
          return current.moving === undefined && current;
        });
      print(options.json === true ? state : renderShards(state));
    });
}
