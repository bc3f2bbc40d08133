/**
 * The memory of one client request. Code at any depth asks for it through `needMemory`.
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
/** Clients give up after 30 to 60 s. */
const waitMsMax = 20_000;

const serving = new AsyncLocalStorage<Transfer | undefined>();

export const currentTransfer = (): Transfer | undefined => serving.getStore();

export const outsideTransfer = <T>(work: () => T): T => serving.run(undefined, work);

/** Waits until the current request, if any, holds `bytes`. Fails `busy` if they do not fit. */
export const needMemory = (bytes: number): Promise<void> | undefined =>
  currentTransfer()?.need(bytes);

/** A document is held as its chunks, joined, as text, and parsed. */
export const needDocumentMemory = (bytes: number): Promise<void> | undefined =>
  needMemory(4 * bytes);

export class Transfer {
  /** Whose share the next reservation takes. */
  tenant: string;
  /** Called when a reservation is granted while more than a quarter of the memory is in use. */
  onScarce: (() => void) | undefined;
  private readonly gate: FairGate;
  private readonly clock: Clock;
  private readonly onRefused: () => void;
  private held: { readonly tenant: string; readonly bytes: number } | undefined;
  private waiting: Promise<void> | undefined;
  private onWait: (() => void) | undefined;
  private isEnded = false;

  constructor(gate: FairGate, clock: Clock, tenant: string, onRefused = () => {}) {
    this.gate = gate;
    this.onRefused = onRefused;
    this.clock = clock;
    this.tenant = tenant;
  }

  /** No other request has a reservation. */
  get isAlone(): boolean {
    return this.held?.bytes === this.gate.inUse;
  }

  run<T>(work: () => T): T {
    return serving.run(this, work);
  }

  /** Counts a body that arrives before anything has asked for it. False if it does not fit. */
  tryReceive(length = unreadBodyBytesMax): boolean {
    if (length <= reservedBytesMin) return true;
    const wanted = { tenant: this.tenant, bytes: Math.min(length, unreadBodyBytesMax) };
    if (!this.gate.tryEnter(wanted.tenant, wanted.bytes)) {
      this.onRefused();
      return false;
    }
    this.held = wanted;
    return true;
  }

  /** For a request whose sender is now known. What it holds moves too, if that fits. */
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
    // A request that could never fit takes as much as any can.
    const bytes = Math.min(bytesWanted, Math.floor(gate.slotsMax / 2));
    if (held?.tenant === tenant && held.bytes >= bytes) return undefined;
    this.release();
    if (gate.tryEnter(tenant, bytes)) return void this.hold(tenant, bytes);
    this.onWait?.();
    this.waiting = this.wait(tenant, bytes).finally(() => {
      this.waiting = undefined;
    });
    return this.waiting;
  }

  end(): void {
    this.isEnded = true;
    this.release();
  }

  private async wait(tenant: string, bytes: number): Promise<void> {
    const late = new AbortController();
    const timer = this.clock.after(waitMsMax, () => late.abort());
    try {
      await this.gate.enter(tenant, late.signal, bytes);
    } catch (cause) {
      this.onRefused();
      throw isFailure(cause) ? memoryInUse(cause) : cause;
    } finally {
      timer.cancel();
    }
    this.hold(tenant, bytes);
  }

  private hold(tenant: string, bytes: number): void {
    this.held = { tenant, bytes };
    if (this.isEnded) this.release();
    else if (this.gate.inUse > this.gate.slotsMax / 4) this.onScarce?.();
  }

  private release(): void {
    const { held } = this;
    this.held = undefined;
    if (held !== undefined) this.gate.leave(held.tenant, held.bytes);
  }
}

const memoryInUse = (cause: unknown): Failure =>
  new Failure(
    'busy',
    'too-many-waiting',
    "Too many transfers are in progress for the server's memory. Retry with lower concurrency",
    { cause },
  );
