/** Work for another region that may outlast any call's timeout, so that the caller polls. */
import { type Clock, Failure, type Timer, unlessLate } from '#common';

interface Job<Result> {
  readonly ended: Promise<Result>;
  readonly stopping: AbortController;
  expiry?: Timer;
}

const pollMs = 2_000;
const abandonedMs = 60_000;
const jobsMax = 32;

export class PolledJobs<Result extends object> {
  private readonly clock: Clock;
  private readonly jobs = new Map<string, Job<Result>>();

  constructor(clock: Clock) {
    this.clock = clock;
  }

  /** Starts the job unless it is running, and waits briefly for its end. */
  async poll(id: string, run: (signal: AbortSignal) => Promise<Result>) {
    const job = this.jobs.get(id) ?? this.start(id, run);
    job.expiry?.cancel();
    job.expiry = this.clock.after(abandonedMs, () => this.end(id));
    try {
      const result = await unlessLate(this.clock, pollMs, job.ended);
      if (result !== undefined) this.end(id);
      return result;
    } catch (error) {
      this.end(id);
      throw error;
    }
  }

  close(): void {
    for (const id of this.jobs.keys()) this.end(id);
  }

  private start(id: string, run: (signal: AbortSignal) => Promise<Result>): Job<Result> {
    if (this.jobs.size >= jobsMax) {
      const message = `The other region is running ${jobsMax} verifications. Retry when one has ended`;
      throw new Failure('busy', 'region-unverified', message);
    }
    const stopping = new AbortController();
    const job = { ended: run(stopping.signal), stopping };
    this.jobs.set(id, job);
    return job;
  }

  private end(id: string): void {
    const job = this.jobs.get(id);
    job?.expiry?.cancel();
    job?.stopping.abort();
    this.jobs.delete(id);
  }
}
