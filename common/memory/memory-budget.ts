/**
 * The memory that one thread may spend on connections, transfers and jobs (DESIGN.md). It has fixed
 * parts, so that no kind of user can starve another.
 */
import { type Clock, systemClock } from '../clock.ts';
import { FairGate } from '../shares/fair-gate.ts';
import { Shares } from '../shares/shares.ts';
import type { JobPauses } from '../work/job-pauses.ts';
import { ConnectionMemory } from './connection-memory.ts';
import { JobMemory } from './job-memory.ts';
import { currentTransfer, Transfer, type TransferBudget, unreadBodyBytesMax } from './transfer.ts';

export interface MemoryBudgetOptions {
  readonly clock: Clock;
  readonly bytes: number;
  /** Collects the garbage if buffers have grown by more than this since the last collection. */
  readonly limitGarbage?: ((bytesMax: number) => void) | undefined;
  /** Only a process that records its crashes pauses jobs. */
  readonly pauses?: JobPauses | undefined;
}

export interface JobStep {
  readonly job: string;
  readonly bytes: number;
  /** An essential job is never paused. */
  readonly isEssential?: boolean;
}

export interface SpareMemory {
  readonly bytes: number;
  release(): void;
}

const parts = {
  transfers: 6 / 16,
  waiting: 2 / 16,
  connections: 2 / 16,
  spare: 3 / 16,
  jobs: 3 / 16,
};
/** The workspace comes on top of the parts. */
const workspaceShare = 1 / 4;
const garbageShare = 1 / 4;
const garbageCheckBytes = 2 * 1024 * 1024;
/** Beside other transfers, a buffer takes at most a quarter of what its tenant may still take. */
const spareRoomFactor = 4;
const noSpare: SpareMemory = { bytes: 0, release: () => {} };

export class MemoryBudget implements TransferBudget {
  readonly clock: Clock;
  /** The least that each running transfer needs. */
  readonly transfers: FairGate;
  /**
   * For answers while they are built. No client can hold the workspace, so it soon has room again.
   */
  readonly workspace: FairGate;
  /** For buffers that make a transfer faster. Nothing waits for spare memory. */
  readonly spare: Shares;
  readonly connections: ConnectionMemory;
  /** The number of transfers that were refused since the start. */
  refusals = 0;
  private readonly jobs: JobMemory;
  private readonly options: MemoryBudgetOptions;
  private uncheckedBytes = 0;

  constructor(options: MemoryBudgetOptions) {
    const bytesOf = (part: keyof typeof parts) => Math.floor(options.bytes * parts[part]);
    this.options = options;
    this.clock = options.clock;
    this.transfers = new FairGate({
      name: 'memory',
      inFlightMax: bytesOf('transfers'),
      waitingMax: Math.floor(bytesOf('waiting') / unreadBodyBytesMax),
    });
    this.workspace = new FairGate({
      name: 'workspace',
      inFlightMax: Math.floor(options.bytes * workspaceShare),
      // A waiter holds only its connection, and connections are counted.
      waitingMax: Number.MAX_SAFE_INTEGER,
    });
    this.spare = new Shares(bytesOf('spare'));
    this.connections = new ConnectionMemory(bytesOf('connections'), this.spare);
    this.jobs = new JobMemory(bytesOf('jobs'));
  }

  /** Begins a client's request, which holds nothing yet. */
  begin(tenant: string): Transfer {
    return new Transfer(this, tenant);
  }

  noteRefusal(): void {
    this.refusals += 1;
  }

  /** Takes `bytesMax` for the current request's tenant, or a half, a quarter … or nothing. */
  takeSpare(bytesMax: number, bytesMin: number): SpareMemory {
    const { spare } = this;
    const tenant = currentTransfer()?.tenant ?? '';
    const factor = currentTransfer()?.isAlone === true ? 1 : spareRoomFactor;
    for (let bytes = bytesMax; bytes >= bytesMin; bytes = 2 ** Math.ceil(Math.log2(bytes) - 1))
      if (spare.hasRoomFor(tenant, factor * bytes) && spare.tryTake(tenant, bytes))
        return { bytes, release: () => spare.release(tenant, bytes) };
    return noSpare;
  }

  /**
   * Runs a step of a background job once `bytes` fit, unless the job is paused. The step must not
   * run another step of the same job.
   */
  async step<T>({ job, bytes, isEssential = false }: JobStep, work: () => Promise<T>): Promise<T> {
    const { pauses } = this.options;
    const watched = pauses === undefined || isEssential ? work : () => pauses.watch(job, work);
    try {
      return await this.jobs.within(job, bytes, watched);
    } finally {
      this.noteUsed(bytes);
    }
  }

  /** Buffers of this size are no longer needed, and may now be garbage. */
  noteUsed(bytes: number): void {
    this.uncheckedBytes += bytes;
    if (this.uncheckedBytes < garbageCheckBytes) return;
    this.uncheckedBytes = 0;
    this.options.limitGarbage?.(this.options.bytes * garbageShare);
  }
}

/** For tests and tools, in which nothing should wait for memory. */
export const unlimitedMemory = new MemoryBudget({ clock: systemClock, bytes: 2 ** 50 });
