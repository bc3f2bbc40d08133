/** The workers to which the gateway can move busy volumes. */
import type { VolumeThreadsOptions } from '#block-gateway';
import type { ServerContext } from '../../process/context.ts';
import { watchUtilization } from '../../workers/event-loop.ts';
import { callsOf, type ObjectWorkerCalls } from '../../workers/worker-calls.ts';

/** Undefined with a single worker. */
export function volumeWorkers({
  workers,
  machine,
}: ServerContext): VolumeThreadsOptions | undefined {
  if (workers === undefined || machine.joinMemory === undefined) return undefined;
  const { threads } = workers;
  return {
    threads,
    hold: async (worker) => {
      const release = await workers.hold(worker);
      await callsOf<ObjectWorkerCalls>(threads, worker).offerVolumes();
      return release;
    },
    utilization: watchUtilization(machine),
  };
}
