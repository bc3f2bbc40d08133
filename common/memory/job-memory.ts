/**
 * Divides memory among the steps of background jobs. A job may always run one step, so it neither
 * starves nor waits for another job. Its further steps run beside the first only if they fit.
 */
import { outsideTransfer } from './transfer.ts';

interface Job {
  running: number;
  /** As many waiting steps as the job's own limit of concurrency allows. */
  readonly waiting: { readonly bytes: number; start(): void }[];
}

export class JobMemory {
  private freeBytes: number;
  private readonly jobs = new Map<string, Job>();

  constructor(bytes: number) {
    this.freeBytes = bytes;
  }

  async within<T>(name: string, bytes: number, work: () => Promise<T>): Promise<T> {
    const job = this.jobs.get(name) ?? { running: 0, waiting: [] };
    this.jobs.set(name, job);
    await new Promise<void>((start) => {
      job.waiting.push({ bytes, start });
      this.startSteps(job);
    });
    try {
      // A request may have caused the step, and must not be charged for it too.
      return await outsideTransfer(work);
    } finally {
      job.running -= 1;
      this.freeBytes += bytes;
      this.jobs.delete(name);
      if (job.running + job.waiting.length > 0) this.jobs.set(name, job);
      for (const each of this.jobs.values()) this.startSteps(each);
    }
  }

  private startSteps(job: Job): void {
    for (let [next] = job.waiting; next !== undefined; [next] = job.waiting) {
      if (job.running > 0 && next.bytes > this.freeBytes) return;
      job.waiting.shift();
      job.running += 1;
      this.freeBytes -= next.bytes;
      next.start();
    }
  }
}
