/** Masks a stack's secrets in responses and plans. */

import type { Content } from '../core.ts';
import { compute, type JobOwner } from '../jobs/compute.ts';
import { maskJob } from '../jobs/mask.ts';
import { secretsOf } from '../resource-runtime/secrets.ts';
import type { Masking } from '../template/mask.ts';
import type { Value } from '../template/value-types.ts';
import type { PlannedChange } from './plan.ts';
import type { StackView } from './view.ts';

/** The result has the shape of `value`, except that a number may have become the mask. */
export async function masked<T extends Value>(
  owner: JobOwner,
  { secrets, masksCredentials }: Masking,
  value: T,
): Promise<T> {
  if (secrets.length === 0 && !masksCredentials) return value;
  return (await compute(owner, maskJob, { secrets, masksCredentials, value }, 'stored')) as T;
}

/** Masks only these fields, so that ids, names and statuses survive whatever the secrets are. */
export async function maskedFields<T extends object>(
  mask: (values: readonly Value[]) => Promise<readonly Value[]>,
  rows: readonly T[],
  fields: readonly (keyof T)[],
): Promise<T[]> {
  const cells = rows.flatMap((row, at) =>
    fields.flatMap((field) => (row[field] === undefined ? [] : [{ at, field }])),
  );
  const values = await mask(cells.map(({ at, field }) => rows[at]?.[field] as Value));
  const copies = rows.map((row) => ({ ...row }));
  for (const [index, { at, field }] of cells.entries())
    Object.assign(copies[at] ?? {}, { [field]: values[index] });
  return copies;
}

export async function maskedChanges(
  view: StackView,
  plan: readonly PlannedChange[],
  planned: Content,
): Promise<PlannedChange[]> {
  const secrets = await secretsOf(view.core, view.stack, { which: 'hidden', also: planned });
  const mask = (values: readonly Value[]) => masked(view, secrets, values);
  const all = plan.flatMap(({ changes }) => changes);
  const properties = (await maskedFields(mask, all, ['before', 'after'])).reverse();
  return (await maskedFields(mask, plan, ['refusal'])).map((change) => ({
    ...change,
    changes: change.changes.flatMap(() => properties.pop() ?? []),
  }));
}
