/** Collects a stack's secrets. Values pass between nested stacks, so it covers the whole tree. */

import { findRow } from '#core/state';
import type { Content, HiddenParameters, StackCore } from '../core.ts';
import { compute } from '../jobs/compute.ts';
import { hiddenJob } from '../jobs/mask.ts';
import { openContent } from '../stack-model/content.ts';
import { findStack } from '../stack-model/view.ts';
import type { StackRow } from '../tables.ts';
import { type Masking, textsIn } from '../template/mask.ts';
import { at } from '../template/value.ts';
import { resourceTypes } from '../types/all.ts';
import { openResource } from './state.ts';

export interface Secrets extends Masking {
  readonly names: ReadonlySet<string>;
  /** The stack may have stored a secret in a form that masking does not recognize. */
  readonly isOpaque: boolean;
}

export interface SecretsQuery {
  /** `hidden` selects hidden parameters only; `all` adds the secrets that resources generate. */
  readonly which: 'hidden' | 'all';
  /** Further content that is not a revision: a snapshot's or a plan's. */
  readonly also?: Content | undefined;
}

export async function secretsOf(
  core: StackCore,
  stack: StackRow,
  { which, also }: SecretsQuery,
): Promise<Secrets> {
  const line = await withAncestors(core, stack);
  const hidden = also === undefined ? [] : [await hiddenIn(core, stack, also)];
  for (const one of line) hidden.push(...(await hiddenOfRevisions(core, one)));
  const holders = which === 'all' ? await holdersIn(core, line.at(-1) ?? stack) : [];
  const secrets = [...new Set([...hidden.flatMap(({ texts }) => texts), ...holders.flat()])];
  const hasAny = secrets.length + holders.length > 0;
  return {
    secrets,
    masksCredentials: which === 'all',
    names: new Set(hidden.flatMap(({ names }) => names)),
    isOpaque: hidden.some((one) => one.readsPayloads || (one.transforms && hasAny)),
  };
}

async function withAncestors(core: StackCore, stack: StackRow): Promise<StackRow[]> {
  const parent = stack.parent_id === null ? undefined : await findStack(core, stack.parent_id);
  return [stack, ...(parent === undefined ? [] : await withAncestors(core, parent))];
}

/** How many unfinished revisions are read, since resources may still hold their values. */
const revisionsMax = 8;

async function hiddenOfRevisions(core: StackCore, stack: StackRow): Promise<HiddenParameters[]> {
  const { id, wanted, settled, committed } = stack;
  const recent = Array.from({ length: revisionsMax }, (_, back) => wanted - back);
  const numbers = new Set([...recent.filter((one) => one > settled), settled, committed]);
  const all: HiddenParameters[] = [];
  for (const number of numbers) {
    const known = core.hidden.get(`${id}/${number}`) ?? (await readHidden(core, stack, number));
    if (known !== undefined) all.push(known);
  }
  return all;
}

async function readHidden(core: StackCore, stack: StackRow, number: number) {
  const row = await findRow(core.db, 'stack_revision', { stack_id: stack.id, number }, ['content']);
  if (row === undefined) return undefined;
  const content = openContent(core.sealer, stack.id, number, row.content);
  // A nested stack has the files of the root.
  const own = stack.parent_id === null ? content : { ...content, files: {} };
  const hidden = await hiddenIn(core, stack, own);
  core.hidden.set(`${stack.id}/${number}`, hidden);
  return hidden;
}

export const hiddenIn = (
  core: StackCore,
  stack: StackRow,
  { template, environment, files }: Content,
): Promise<HiddenParameters> =>
  compute({ core, stack }, hiddenJob, { template, environment, files }, 'stored');

async function holdersIn(core: StackCore, root: StackRow): Promise<string[][]> {
  const types = [...resourceTypes.values()].filter(({ secret }) => secret !== undefined);
  const names = types.map(({ name }) => name);
  const levels: string[][][] = [];
  for (let level = [root.id]; level.length > 0; level = await nestedIn(core, level)) {
    const rows = await core.db
      .selectFrom('stack_resource')
      .selectAll()
      .where('stack_id', 'in', level)
      .where('stands_for', 'in', names)
      .execute();
    levels.push(
      rows.map((row) => {
        const key = resourceTypes.get(row.stands_for)?.secret?.data;
        if (key === undefined) return [];
        return textsIn(at(openResource(core.sealer, row).state.data, key) ?? null);
      }),
    );
  }
  return levels.flat();
}

async function nestedIn(core: StackCore, parents: readonly string[]): Promise<string[]> {
  const rows = await core.db
    .selectFrom('stack')
    .select('id')
    .where('parent_id', 'in', parents)
    .where('deleted_at_us', 'is', null)
    .execute();
  return rows.map(({ id }) => id);
}
