/**
 * The memory of one client request. Code at any depth asks for it through `needMemory`, or through
 * `buildAnswer` if the amount is known only afterwards.
 *
 * Invariant: a request holds one reservation, and none while it waits. So a copy, which reads and
 * writes, cannot deadlock, and a response that has begun never waits for its next segment.
 */
import { AsyncLocalStorage } from 'node:async_hooks';
import type { Clock } from '../clock.ts';
import { Failure, isFailure } from '../failure.ts';
import type { FairGate } from '../shares/fair-gate.ts';

/** What the kernel and the process buffer of a body that is not being read. */
export const unreadBodyBytesMax = 256 * 1024;
/** Smaller needs count as a part of the connection. */
const reservedBytesMin = 16 * 1024;
/** The kernel takes a response up to this size at once. */
const smallAnswerBytesMax = 64 * 1024;
/**
 * Documents and archives leave garbage. Uploads and downloads hold less, and report their own
 * garbage.
 */
const collectedBytesMin = 4 * 1024 * 1024;
/** Clients give up after 30 to 60 s. */
const waitMsMax = 20_000;

const serving = new AsyncLocalStorage<Transfer | undefined>();

export const currentTransfer = (): Transfer | undefined => serving.getStore();

export const outsideTransfer = <T>(work: () => T): T => serving.run(undefined, work);

/** Waits until the current request, if any, holds `bytes`. Fails `busy` if they do not fit. */
export const needMemory = (bytes: number): Promise<void> | undefined =>
  currentTransfer()?.need(bytes);

/**
 * A document is held as its chunks, joined, and as its values. Short values take more, but every
 * parser limits their number.
 */
export const needDocumentMemory = (bytes: number): Promise<void> | undefined =>
  needMemory(4 * bytes + Math.min(8 * Math.max(0, bytes - 4096), 4 * 1024 * 1024));

/**
 * The memory for extracting an archive, without its decompressor: a tar header of up to 4 MiB, or
 * its uploads.
 */
export const extractionBytes = 4 * 1024 * 1024;

/** No listing reads more entries at once. */
export const pageEntriesMax = 1_000;

/** For each entry: the row from each replica, the entry, and its escaped text. */
export const listingBytes = (entries = pageEntriesMax): number =>
  Math.ceil(Math.min(entries, pageEntriesMax)) * 8 * 1024;

export interface AnswerCost<T> {
  /** What building the answer may take. */
  readonly workBytes: number;
  /** What the answer holds until it is sent. */
  bytesOf(answer: T): number;
}

/**
 * Builds an answer in the workspace, and reserves what it holds. If that does not fit, the answer
 * is dropped, and built again once it does. So `build` must change nothing, and with `workBytes` it
 * must not wait for a client, a rate limit or `needMemory`.
 */
export const buildAnswer = <T>(build: () => Promise<T>, cost: AnswerCost<NoInfer<T>>): Promise<T> =>
  currentTransfer()?.build(build, cost) ?? build();

/**
 * Call this before a listing waits for a foreign store. All such listings count as one tenant of
 * the workspace, so a store that stalls leaves the reserve to the others.
 */
export const beginForeignListing = (): Promise<void> | undefined =>
  currentTransfer()?.moveWork(foreignTenant);

const foreignTenant = 'foreign stores';

/** A build's part of the workspace. */
interface Work {
  readonly bytes: number;
  /** Undefined while the build waits for its part. */
  tenant: string | undefined;
  isDone: boolean;
}

/** What a transfer needs of its thread's budget. */
export interface TransferBudget {
  readonly clock: Clock;
  readonly transfers: FairGate;
  readonly workspace: FairGate;
  noteRefusal(): void;
  noteUsed(bytes: number): void;
}

export class Transfer {
  /** Whose share the next reservation takes. */
  tenant: string;
  /** Called when a reservation is granted while memory is scarce. */
  onScarce: (() => void) | undefined;
  private readonly gate: FairGate;
  private readonly budget: TransferBudget;
  private held: { readonly tenant: string; readonly bytes: number } | undefined;
  private waiting: Promise<void> | undefined;
  private onWait: (() => void) | undefined;
  private work: Work | undefined;
  private isEnded = false;

  constructor(budget: TransferBudget, tenant: string) {
    this.budget = budget;
    this.gate = budget.transfers;
    this.tenant = tenant;
  }

  /** No other request has a reservation. */
  get isAlone(): boolean {
    return this.held?.bytes === this.gate.inUse;
  }

  /** More than a quarter of the memory is in use. */
  get isScarce(): boolean {
    return this.gate.inUse > this.gate.slotsMax / 4;
  }

  run<T>(work: () => T): T {
    return serving.run(this, work);
  }

  /** Counts a body that arrives before anything has asked for it. False if it does not fit. */
  tryReceive(length = unreadBodyBytesMax): boolean {
    if (length <= reservedBytesMin) return true;
    const wanted = { tenant: this.tenant, bytes: Math.min(length, unreadBodyBytesMax) };
    if (!this.gate.tryEnter(wanted.tenant, wanted.bytes)) {
      this.budget.noteRefusal();
      return false;
    }
    this.held = wanted;
    return true;
  }

  /**
   * For a request whose sender is now known. The memory that the request holds moves to that tenant
   * too, if it fits.
   */
  chargeTo(tenant: string, onWait: () => void): void {
    this.onWait = onWait;
    const { gate, held } = this;
    this.tenant = tenant;
    if (held === undefined || !gate.tryEnter(tenant, held.bytes)) return;
    this.release();
    this.held = { tenant, bytes: held.bytes };
  }

  /** Work that outlives the request is the cloud's own, and does not wait. */
  need(bytesWanted: number): Promise<void> | undefined {
    if (this.isEnded || bytesWanted <= reservedBytesMin) return undefined;
    if (this.waiting !== undefined) return this.waiting.then(() => this.need(bytesWanted));
    const { gate, tenant, held } = this;
    const bytes = fitting(gate, bytesWanted);
    if (held?.tenant === tenant && held.bytes >= bytes) return undefined;
    this.release();
    if (gate.tryEnter(tenant, bytes)) return void this.hold(tenant, bytes);
    this.waiting = this.wait(gate, tenant, bytes)
      .then(() => this.hold(tenant, bytes))
      .finally(() => {
        this.waiting = undefined;
      });
    return this.waiting;
  }

  /** An answer that is built for another answer counts as a part of the outer answer's work. */
  async build<T>(build: () => Promise<T>, cost: AnswerCost<T>): Promise<T> {
    if (this.isEnded || this.work !== undefined) return await build();
    for (;;) {
      const built = await this.tryBuild(build, cost);
      if (typeof built === 'object') return built.answer;
      // The margin keeps a growing answer from being built again and again.
      await this.need(Math.ceil(1.25 * built));
    }
  }

  /** Charges the running build to another tenant, and holds none of the workspace meanwhile. */
  async moveWork(tenant: string): Promise<void> {
    const { work, budget } = this;
    if (work?.tenant === undefined || work.tenant === tenant) return;
    this.leaveWorkspace(work);
    if (!budget.workspace.tryEnter(tenant, work.bytes))
      await this.wait(budget.workspace, tenant, work.bytes);
    work.tenant = tenant;
    // Another branch of the build may have failed.
    if (work.isDone) this.leaveWorkspace(work);
  }

  end(): void {
    this.isEnded = true;
    if (this.held !== undefined && this.held.bytes >= collectedBytesMin)
      this.budget.noteUsed(this.held.bytes);
    this.release();
  }

  /** Returns the size of an answer that does not fit, and keeps no reference to the answer. */
  private async tryBuild<T>(
    build: () => Promise<T>,
    { workBytes, bytesOf }: AnswerCost<T>,
  ): Promise<{ readonly answer: T } | number> {
    const { tenant, budget } = this;
    const bytes = fitting(budget.workspace, workBytes);
    if (bytes > 0 && !budget.workspace.tryEnter(tenant, bytes))
      await this.wait(budget.workspace, tenant, bytes);
    const work = bytes > 0 ? { bytes, tenant, isDone: false } : undefined;
    this.work = work;
    try {
      const answer = await build();
      const answerBytes = bytesOf(answer);
      if (answerBytes <= smallAnswerBytesMax) return { answer };
      budget.noteUsed(answerBytes);
      return this.tryGrow(answerBytes) ? { answer } : answerBytes;
    } finally {
      this.work = undefined;
      if (work !== undefined) {
        work.isDone = true;
        this.leaveWorkspace(work);
      }
    }
  }

  private leaveWorkspace(work: Work): void {
    if (work.tenant !== undefined) this.budget.workspace.leave(work.tenant, work.bytes);
    work.tenant = undefined;
  }

  private tryGrow(bytesWanted: number): boolean {
    const { gate, tenant } = this;
    if (this.held?.tenant !== tenant) this.release();
    const bytes = fitting(gate, bytesWanted);
    const moreBytes = bytes - (this.held?.bytes ?? 0);
    if (this.isEnded || moreBytes <= 0) return true;
    if (!gate.tryEnter(tenant, moreBytes)) return false;
    this.hold(tenant, bytes);
    return true;
  }

  private async wait(gate: FairGate, tenant: string, bytes: number): Promise<void> {
    this.onWait?.();
    const late = new AbortController();
    const timer = this.budget.clock.after(waitMsMax, () => late.abort());
    try {
      await gate.enter(tenant, late.signal, bytes);
    } catch (cause) {
      this.budget.noteRefusal();
      throw isFailure(cause) ? memoryInUse(cause) : cause;
    } finally {
      timer.cancel();
    }
  }

  private hold(tenant: string, bytes: number): void {
    this.held = { tenant, bytes };
    if (this.isEnded) this.release();
    else if (this.isScarce) this.onScarce?.();
  }

  private release(): void {
    const { held } = this;
    this.held = undefined;
    if (held !== undefined) this.gate.leave(held.tenant, held.bytes);
  }
}

/** A request that could never fit takes as much as any can. */
const fitting = (gate: FairGate, bytes: number): number =>
  Math.min(bytes, Math.floor(gate.slotsMax / 2));

const memoryInUse = (cause: unknown): Failure =>
  new Failure(
    'busy',
    'too-many-waiting',
    "Too many transfers are in progress for the server's memory. Retry with lower concurrency",
    { cause },
  );
