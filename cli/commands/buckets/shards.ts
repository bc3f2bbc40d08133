/** `pileus bucket split` and `merge`: the shards of large buckets. */

import type { Command } from 'commander';
import type { ShardState } from '#objects';
import { call } from '#server/operator/client';
import { pollController } from '../../poll-controller.ts';
import { waitFor } from '../../wait.ts';
import { cloudCommand, folderOf, integerArgument, print } from '../options.ts';
import { type BucketInput, byName, pathOf, withInput } from './naming.ts';

interface Input extends BucketInput {
  readonly wait?: boolean;
  readonly shards?: number;
}

export const renderShards = (state: ShardState): string =>
  `${state.account}/${state.container}  ${renderShardCount(state)}`;

export function renderShardCount({ shards, moving }: ShardState): string {
  if (moving === undefined) return `${shards} shard${shards === 1 ? '' : 's'}`;
  const step =
    moving.step === 'prepare' ? 'notifying the API nodes' : `${moving.rowsMoved} rows moved`;
  const pause =
    moving.pausedBecause === undefined ? '' : `, paused because ${moving.pausedBecause}`;
  return `from ${shards} to ${moving.shards} shards: ${step}${pause}`;
}

export function shardCommands(): Command[] {
  const change = (name: 'split' | 'merge', about: string, usual: string) =>
    byName(cloudCommand(name, about))
      .option('--shards <n>', `number of shards (default: ${usual})`, integerArgument(1, 256))
      .option('--wait', 'wait until the change has finished')
      .action(withInput((input: Input) => reshard(name, input)));
  return [
    change('split', "increase a bucket's number of shards, online", 'four times as many'),
    change('merge', "reduce a bucket's number of shards, online", '1'),
  ];
}

async function reshard(name: 'split' | 'merge', input: Input): Promise<void> {
  const path = await pathOf(input);
  let state = await call(folderOf(input), `container-${name}`, { ...path, shards: input.shards });
  if (input.wait === true && state.moving !== undefined)
    state = await waitFor(500, async () => {
      const current = await pollController(folderOf(input), 'container-show', path);
      return current.moving === undefined && current;
    });
  print(input.json === true ? state : renderShards(state));
}
