/** Explains what a stack waits for: each resource that has not converged, and why. */

import type { StackCore } from '../core.ts';
import { currentOf, obsoleteResources } from '../plan/order.ts';
import type { ResourceRecord } from '../resource-runtime/resource-record.ts';
import { reasonOf, statusOf } from './status.ts';
import { findStack, type StackView, viewOf } from './view.ts';

export interface PendingResource {
  readonly resource: string;
  readonly type: string;
  /** `waits` is blocked by dependencies; `goes` is deleted when all others are complete. */
  readonly state: 'waits' | 'under way' | 'failed' | 'goes';
  readonly waitsFor: readonly string[];
  readonly forSeconds: number | undefined;
  readonly reason: string | undefined;
}

export interface Explanation {
  readonly stack: string;
  readonly status: string;
  readonly reason: string;
  readonly resources: readonly PendingResource[];
}

export async function explainStack(view: StackView): Promise<Explanation> {
  const { stack } = view;
  return {
    stack: stack.name,
    status: `${stack.action}_${statusOf(stack)}`,
    reason: reasonOf(stack),
    resources: await within(view, ''),
  };
}

async function within(view: StackView, prefix: string): Promise<PendingResource[]> {
  const { core, stack, definition, records } = view;
  const current = currentOf(records);
  const isReady = (name: string) => {
    const resource = current.get(name);
    return resource?.status === 'COMPLETE' && resource.revision === stack.wanted;
  };
  const all: PendingResource[] = [];
  const begun = [...current.values(), ...records.filter((one) => !one.isCurrent)].filter(
    (one) => one.status !== 'COMPLETE',
  );
  for (const resource of begun) all.push(...(await explained(core, resource, prefix)));
  // A failed stack waits for nothing until its next update.
  if (statusOf(stack) !== 'IN_PROGRESS') return all;
  const desired = view.content.isCleanup === true ? [] : definition.resources.values();
  for (const { name, type, requires } of desired) {
    if (isReady(name) || begun.some((one) => one.name === name)) continue;
    const waitsFor = [...requires]
      .filter((other) => !isReady(other))
      .map((other) => prefix + other);
    all.push({
      resource: prefix + name,
      type,
      state: 'waits',
      waitsFor,
      forSeconds: undefined,
      reason: undefined,
    });
  }
  const obsolete = obsoleteResources(definition.resources, records).filter(
    (one) => !begun.includes(one),
  );
  const goes = { state: 'goes', waitsFor: [], forSeconds: undefined, reason: undefined } as const;
  return [
    ...all,
    ...obsolete.map(({ name, row }) => ({ resource: prefix + name, type: row.type, ...goes })),
  ];
}

/** Descends into nested stacks, because the reason is in the leaf. */
async function explained(
  core: StackCore,
  resource: ResourceRecord,
  prefix: string,
): Promise<PendingResource[]> {
  const { row, name } = resource;
  const isFailed = resource.status === 'FAILED';
  const own: PendingResource = {
    resource: prefix + name,
    type: row.type,
    state: isFailed ? 'failed' : 'under way',
    waitsFor: [],
    forSeconds: isFailed ? undefined : Math.round((core.nowUs() - Number(row.begun_at_us)) / 1e6),
    reason: isFailed ? row.reason : row.action,
  };
  const nested = await findStack(core, resource.id);
  if (nested === undefined || nested.deleted_at_us !== null) return [own];
  return [own, ...(await within(await viewOf(core, nested), `${prefix}${name}.`))];
}
