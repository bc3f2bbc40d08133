/** What the control plane does with targets: the operator's commands, and the audit log. */

import { assert, createMetrics, inParallel, type WorkObservers } from '#common';
import type { MasterSecret } from '#common/crypto/master-keys';
import { auditAccount } from './queue-entry.ts';
import { QueueWorker, type QueueWorkerOptions } from './queue-worker.ts';
import type { TargetChange } from './targets/definition.ts';
import { openTargets, type TargetParts } from './targets/open-targets.ts';
import type { SetOptions } from './targets/target-admin.ts';

export type TargetCalls = ReturnType<typeof targetCalls>;

type Parts = TargetParts & Pick<QueueWorkerOptions, 'objects' | 'settings'>;

/** A cloud without audit targets reads them only this often, apart from announced changes. */
const refreshMs = 60_000;
const writesInFlightMax = 16;

export function targetCalls(
  parts: Parts & { readonly secret: MasterSecret; readonly observers: WorkObservers },
  opened: AsyncDisposableStack,
) {
  const { targets, targetAdmin: admin } = openTargets({ ...parts, refreshMs });
  assert(admin !== undefined, 'the cluster secret opens the stored targets');
  // The S3 listener's main thread reports these queues, and adopts them after a crash.
  const options = { ...parts, targets, metrics: createMetrics(), isMainThread: false };
  let worker: QueueWorker | undefined;
  opened.defer(() => worker?.close());
  return {
    list: () => admin.list(),
    compare: (name: string, change: TargetChange) => admin.compare(name, change),
    set: (name: string, change: TargetChange, how: SetOptions) => admin.set(name, change, how),
    remove: (name: string) => admin.remove(name),
    test: (name: string) => admin.test(name),
    auditTargets: async () =>
      [...(await targets.recent()).values()].flatMap(({ name, definition }) =>
        definition.auditSinceUs === undefined ? [] : [{ name, sinceUs: definition.auditSinceUs }],
      ),
    /** Returns how many of the first documents are stored. A full backlog takes fewer than all. */
    queueAudit: async (target: string, documents: readonly string[]): Promise<number> => {
      worker ??= new QueueWorker(options);
      const queues = worker;
      const limits = { backlogMax: parts.settings.notificationsMax, frees: false };
      let count = documents.length;
      await inParallel([...documents.entries()], writesInFlightMax, async ([at, document]) => {
        if (at > count) return;
        const entry = { startedUs: parts.clock.nowUs(), document };
        const stored = await queues.append({ target, account: auditAccount }, entry, limits);
        if (stored === undefined) count = Math.min(count, at);
        else stored.queue.deliver(stored.slot, entry);
      });
      return count;
    },
  };
}
