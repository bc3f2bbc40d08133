/**
 * Row fences: a device rejects reads and writes below the current epoch
 * (objects/containers/DESIGN.md).
 */
import { Failure, isFailure } from '#common';
import type { Fence } from '#wire';
import type { Core } from '../core.ts';
import { gather } from '../gather.ts';
import { Quorum, quorumFailure } from '../quorum.ts';
import type { Replica } from '../replica.ts';
import type { OpenAttempt, RaisedFence } from '../tables.ts';

/** A fenced write that a device may have accepted. Repeat it with `resume` to learn its outcome. */
export class InterruptedWrite extends Failure {
  readonly attempt: OpenAttempt;

  constructor(attempt: OpenAttempt) {
    super('denied', 'row-fenced', 'The write was fenced on some replicas. Resume it');
    this.attempt = attempt;
  }
}

export function isRowFenced(error: unknown): boolean {
  return isFailure(error) && error.code === 'row-fenced';
}

/** The highest epoch that a device has named in its refusal, or 0. */
export function epochInForceOf(error: unknown): number {
  if (!isFailure(error)) return 0;
  const { cause, facts } = error;
  const refusals = cause instanceof AggregateError ? cause.errors : [];
  return Math.max(Number(facts.epochInForce ?? 0), ...refusals.map(epochInForceOf));
}

/** Goes to every device, as any may be a handoff. Needs a majority of each hash's primaries. */
export async function raiseRowFence(
  core: Core,
  fence: Fence,
  hashes: readonly number[],
): Promise<RaisedFence> {
  const calls = new Map<number, Promise<number>>();
  const send = (replica: Replica): Promise<number> => {
    const call =
      calls.get(replica.device) ?? replica.call('row', 0, (device) => device.raiseFence(fence));
    calls.set(replica.device, call);
    return call;
  };
  const sets = hashes.map((hash) => core.primariesOf(hash));
  const primaries = new Set(hashes.flatMap((hash) => core.placement.primariesOf(hash)));
  const answers = Promise.allSettled([...primaries].map((device) => send(core.replica(device))));
  void Promise.allSettled(core.all.map(send));
  await Promise.all(
    sets.map(async (replicas) => {
      const quorum = new Quorum<void>(replicas.length);
      const sort = ({ device }: Replica) => quorum.yes(device, undefined);
      if ((await gather({ quorum, replicas, send, sort })) !== 'enough')
        throw quorumFailure('fence', quorum.failures);
    }),
  );
  return { isComplete: answers.then((all) => all.every(({ status }) => status === 'fulfilled')) };
}
