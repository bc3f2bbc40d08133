/** Uploads and ZIP downloads. They continue while the user moves between pages. */

import { signal } from '@preact/signals';
import { hasStatus } from '../api/http.ts';
import { report } from '../components/toasts.tsx';
import { touchAll } from '../live/collection.ts';

export interface TransferControl {
  readonly signal: AbortSignal;
  readonly progress: (bytes: number) => void;
  /** The user agreed to replace an existing object. */
  readonly overwrite: boolean;
}

interface Job {
  readonly name: string;
  readonly bytes: number;
  readonly run: (control: TransferControl) => Promise<unknown>;
  /** Frees what the job has stored, when it is cancelled before it is done. */
  readonly discard?: () => Promise<unknown>;
}

type TransferState = 'queued' | 'running' | 'conflict' | 'failed' | 'done';
const concurrency = 3;
const speedWindowMs = 5_000;
let lastId = 0;

export class Transfer {
  readonly id = ++lastId;
  readonly job: Job;
  readonly state = signal<TransferState>('queued');
  readonly sentBytes = signal(0);
  error: unknown;
  private overwrite = false;
  private samples: (readonly [atMs: number, bytes: number])[] = [];
  private readonly aborter = new AbortController();

  constructor(job: Job) {
    this.job = job;
  }

  get bytesPerSecond(): number {
    const [atMs = 0, bytes = 0] = this.samples[0] ?? [];
    return Math.max(
      0,
      ((this.sentBytes.value - bytes) * 1_000) / Math.max(1, performance.now() - atMs),
    );
  }

  /** Runs a failed transfer again, or lets a transfer in conflict replace the object. */
  retry(): void {
    this.overwrite ||= this.state.value === 'conflict';
    this.state.value = 'queued';
    startQueued();
  }

  abort(): void {
    this.aborter.abort();
    if (this.state.value !== 'running') this.discard();
  }

  private discard(): void {
    if (this.state.value !== 'done') this.job.discard?.().then(touchAll).catch(report);
  }

  async run(): Promise<void> {
    this.state.value = 'running';
    const progress = (bytes: number) => {
      const now = performance.now();
      this.samples = [...this.samples.filter(([atMs]) => now - atMs < speedWindowMs), [now, bytes]];
      this.sentBytes.value = bytes;
    };
    try {
      await this.job.run({ signal: this.aborter.signal, progress, overwrite: this.overwrite });
      this.state.value = 'done';
    } catch (error) {
      this.error = error;
      this.state.value = hasStatus(error, 412) ? 'conflict' : 'failed';
    }
    if (this.aborter.signal.aborted) this.discard();
    touchAll();
    startQueued();
  }
}

export const transfers = signal<readonly Transfer[]>([]);

export const transfersIn = (...states: readonly TransferState[]): readonly Transfer[] =>
  states.flatMap((wanted) => transfers.value.filter(({ state }) => state.value === wanted));

function startQueued(): void {
  for (const transfer of transfersIn('queued').slice(
    0,
    concurrency - transfersIn('running').length,
  ))
    void transfer.run();
}

export function enqueue(jobs: readonly Job[]): void {
  transfers.value = [...transfers.value, ...jobs.map((job) => new Transfer(job))];
  startQueued();
}

/** Cancels the transfers if they are running, and removes them from the list. */
export function dismissTransfers(dismissed: readonly Transfer[]): void {
  const ids = new Set(dismissed.map(({ id }) => id));
  transfers.value = transfers.value.filter(({ id }) => !ids.has(id));
  for (const transfer of dismissed) transfer.abort();
}

addEventListener('beforeunload', (event) => {
  if (transfersIn('running').length > 0) event.preventDefault();
});
