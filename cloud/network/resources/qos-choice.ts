/** Checks the caller's right to assign or remove a QoS policy. */

import type { Actor } from '../caller.ts';
import type { NetworkCore, Tx } from '../core.ts';
import { fail } from '../failures.ts';
import { notFound } from '../model/not-found.ts';
import { mayUse } from '../model/sharing.ts';

export async function checkQos(
  core: NetworkCore,
  tx: Tx,
  id: string | null,
  actor: Actor,
): Promise<void> {
  if (id === null) return;
  const policy = await core.find(tx, 'qos_policy', id);
  if (policy === undefined || !(await mayUse(core, tx, policy, 'qos_policy', actor)))
    throw notFound('qos_policy', id);
}

/** A caller who cannot see the current policy cannot replace it: an administrator imposed it. */
export async function checkQosChange(
  core: NetworkCore,
  tx: Tx,
  before: string | null,
  next: string | null,
  actor: Actor,
): Promise<void> {
  if (next === before) return;
  await checkQos(core, tx, next, actor);
  await checkQos(core, tx, before, actor).catch((error: unknown) => {
    throw fail(
      'policy-remove-authorization-error',
      `Failed to remove provided policy ${before} because you are not authorized.`,
      {},
      error,
    );
  });
}
