/**
 * Where a container's state is. Its folder in the data directory keeps the console log. Everything
 * else is in its runtime directory, which exists from the beginning of a start to the end of the
 * teardown, and is also its OCI bundle.
 */
import { hash } from 'node:crypto';
import * as fs from 'node:fs';
import { join, resolve } from 'node:path';
import { Failure } from '#common';
import { guestsIn } from '../qemu/processes.ts';

export const runtimeRoot = '/run/pileus-containers';

export interface Container {
  readonly id: string;
  /** Unique on the machine, where several hosts may have the same server. */
  readonly name: string;
  readonly folder: string;
  path(...parts: string[]): string;
}

export function containerOf(containers: string, id: string): Container {
  if (!/^[0-9a-f-]{36}$/.test(id))
    throw new Failure('invalid', 'bad-guest-id', 'Invalid server ID. Use a UUID');
  const folder = resolve(containers, id);
  const name = hash('sha256', folder).slice(0, 24);
  return { id, name, folder, path: (...parts) => join(runtimeRoot, name, ...parts) };
}

/** The containers in a host's guests folder that run or still need a teardown. */
export function activeContainers(guests: string): Container[] {
  const folder = join(guests, 'container');
  return guestsIn(folder)
    .map((id) => containerOf(folder, id))
    .filter(({ path }) => fs.existsSync(path()));
}
