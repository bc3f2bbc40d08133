/** The utilization metrics of workers. */
import { Counter, type Metrics } from '#common';

/** To be called in the worker's own thread. */
export function meterWorker(worker: number, metrics: Metrics): void {
  new Counter({
    name: 'pileus_worker_cpu_seconds_total',
    help: "Processor time of each worker's thread. Worker 0 is the main thread.",
    labelNames: ['worker'],
    registers: [metrics],
    collect() {
      const { user, system } = process.threadCpuUsage();
      this.reset();
      this.inc({ worker }, (user + system) / 1e6);
    },
  });
}
