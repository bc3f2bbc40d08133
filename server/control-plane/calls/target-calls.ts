/** The calls of `pileus target`, and the job that sends the audit log to the targets. */
import { unlessLate } from '#common';
import { auditView } from '#core/control';
import type { Handlers } from '#core/control/calls/call-table';
import { startAuditForwarding } from '#core/journal';
import type { TargetCalls } from '#proxy';
import type { ServerContext } from '../../process/context.ts';
import type { ControlCore } from '../core.ts';

interface Parts extends Pick<ControlCore, 'state' | 'audit' | 'identity'> {
  readonly targets: TargetCalls;
}

const stopMs = 3_000;

export function openTargetCalls(
  { state, audit, identity, targets }: Parts,
  { clock, log, observers }: ServerContext,
  opened: AsyncDisposableStack,
): Handlers<'target-'> {
  const forwarding = startAuditForwarding({
    ...{ state, audit, clock, log, observers },
    targets: () => targets.auditTargets(),
    enqueue: (target, records) =>
      targets.queueAudit(
        target,
        records.map((record) => JSON.stringify(auditView(record))),
      ),
  });
  // The log keeps what a step that hangs on the storage has not passed on.
  opened.defer(() => unlessLate(clock, stopMs, forwarding.stop()));
  return {
    'target-list': () => targets.list(),
    'target-compare': ({ name, ...change }) => targets.compare(name, change),
    'target-set': async ({ name, expects, checks, ...change }) => {
      for (const project of change.projects ?? [])
        if (project !== '*') await identity.operator.get('project', project);
      const target = await targets.set(name, change, { expects, checks });
      forwarding.wake();
      return target;
    },
    'target-remove': ({ name }) => targets.remove(name),
    'target-test': ({ name }) => targets.test(name),
  };
}
