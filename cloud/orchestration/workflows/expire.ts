/** Deletes resources kept only for a restore, such as a rebuilt disk's image, when they expire. */
import Type from 'typebox';
import { isFailure, waitMsUntil } from '#common';
import { declareWorkflow, type Workflow } from '#core/operations';
import type { StackCore, Tx } from '../core.ts';
import { isTransientFailure } from '../failures.ts';
import { sendServiceRequest } from '../resource-runtime/requests.ts';
import { tokenFor } from '../resource-runtime/rights.ts';
import { findStack } from '../stack-model/view.ts';
import type { StackRow } from '../tables.ts';
import type { Expiry, Service } from '../types/type.ts';

const input = Type.Object({
  stackId: Type.String(),
  service: Type.String(),
  path: Type.String(),
  name: Type.Optional(Type.String()),
  atMs: Type.Number(),
  /** The delegation of the resource's author; operations of earlier releases have none. */
  author: Type.Optional(Type.String()),
});

/** Retired volumes are deleted first, and free their volume type. */
const marginMs = 600_000;

export async function startExpiry(
  core: StackCore,
  tx: Tx,
  stack: StackRow,
  expiry: Expiry & { readonly author: string },
): Promise<void> {
  const atMs = core.nowUs() / 1000 + core.settings.restorableMs + marginMs;
  await core.operations.start(
    {
      workflow: 'stack.expire',
      input: { ...expiry, stackId: stack.id, atMs },
      projectId: stack.project_id,
      userId: stack.user_id,
    },
    tx,
  );
}

export const expireWorkflow = (core: StackCore): Workflow =>
  declareWorkflow({
    name: 'stack.expire',
    input,
    pointOfNoReturn: 'delete',
    steps: [
      {
        name: 'wait',
        timeoutMs: 60_000,
        retriesMax: 10,
        run: async ({ input: { atMs } }) => {
          const leftMs = waitMsUntil(core.clock, atMs * 1000);
          return leftMs > 0 ? { againAfterMs: leftMs } : undefined;
        },
      },
      {
        name: 'delete',
        timeoutMs: 60_000,
        retriesMax: 10,
        run: async ({ input: expiry, operation }) => {
          await expire(core, operation.id, expiry);
          return undefined;
        },
      },
    ],
  });

async function expire(
  core: StackCore,
  key: string,
  { stackId, service, path, name, author }: Type.Static<typeof input>,
): Promise<void> {
  const stack = await findStack(core, stackId);
  if (stack === undefined) return;
  const endpoint = { service: service as Service, path };
  const delegation = author ?? stack.inherited_author ?? stack.delegation;
  const caller = { key, token: () => tokenFor(core, delegation, stack) };
  try {
    const shown =
      name === undefined
        ? {}
        : await sendServiceRequest(core, caller, { ...endpoint, method: 'GET' });
    if (shown?.name === name)
      await sendServiceRequest(core, caller, { ...endpoint, method: 'DELETE' });
  } catch (error) {
    if (isTransientFailure(error) || !isFailure(error)) throw error;
    // It is protected, or used by a restored resource, so its owner still needs it.
    core.log.warn(
      { err: error, stack: stackId, path: endpoint.path },
      'could not delete an expired stack resource',
    );
  }
}
