/** The steps that a new member has not finished, which `pileus join` waits for. */

import type { Progress } from '#wire/operator/protocol';
import type { RingChange } from '../../ring/ring-change.ts';
import type { CloudStatus } from '../../status/cloud-status.ts';
import type { ControllerClient } from '../controller/controller-client.ts';
import type { MemberCore } from '../member-core.ts';
import { joinAddress } from './join-request.ts';

export interface ProgressParts {
  readonly core: MemberCore;
  readonly controller: ControllerClient;
  readonly joinSteps: readonly (() => Promise<string | undefined>)[];
  hasRoles(): boolean;
  /** Both methods are called on the controller. */
  ring(): CloudStatus['ring'];
  isRingBlocked(): boolean;
}

interface ProgressCalls {
  ring(): Promise<CloudStatus['ring'] & { readonly isBlocked: boolean }>;
}

/**
 * Unlike `followJoin`, this needs no controller, and ignores the ring changes that only rebalance.
 * A predecessor stays in the record until its replicas are rebuilt.
 */
export function whyNotJoined(
  { entry, record, membership }: MemberCore,
  change: Pick<RingChange, 'progress'>,
): string | undefined {
  if (entry?.state !== 'active') return 'it is not an active member';
  const { replicaCount } = membership.map.ring;
  if (replicaCount < 2) return 'the data has only one replica';
  // No member may stop yet. A member that is not ready halts a rollout, and leaves the others to
  // serve.
  const isNewest = record.value.members.at(-1)?.id === entry.id;
  if (replicaCount < 3 && isNewest && ['running', 'paused'].includes(change.progress().state))
    return 'the data has only two replicas';
  if (record.value.removed.some((one) => joinAddress(one) === joinAddress(entry)))
    return 'it is being refilled';
  return undefined;
}

const step = (what: string): Progress => ({ what, done: 0, total: 0, unit: 'steps' });

/** Returns a function that reports the progress, or null when the join is complete. */
export function followJoin(parts: ProgressParts): () => Promise<Progress | null> {
  const { core, controller } = parts;
  core.mesh.offer<ProgressCalls>('join-progress', {
    ring: async () => ({ ...parts.ring(), isBlocked: parts.isRingBlocked() }),
  });
  return async () => {
    const { host } = core.mesh.self;
    if (core.entry?.state === 'joining') return step(`waiting for the controller to reach ${host}`);
    if (!core.isServing()) return step('connecting to the other members');
    if (!parts.hasRoles()) return step('starting the roles');
    for (const pending of parts.joinSteps) {
      const what = await pending();
      if (what !== undefined) return step(what);
    }
    if (!(await controller.isUp())) return step('waiting for the control plane');
    const isPlaced = core.entry?.isPlaced === true;
    const ring = await (await controller.of<ProgressCalls>('join-progress')).ring();
    if (!isPlaced) return ring.isBlocked ? null : step('planning the ring');
    if (ring.state !== 'running') return null;
    const waits = ring.waits_for.length === 0 ? '' : `, waiting for ${ring.waits_for.join(', ')}`;
    const doing = ring.pass === 'old-copies' ? 'deleting the old copies' : 'copying data';
    const what = `${doing}, wave ${Math.min(ring.wave + 1, ring.waves)} of ${ring.waves}${waits}`;
    const done = ring.moved_bytes;
    return { what, done, total: Math.max(done, ring.planned_bytes), unit: 'bytes' };
  };
}
