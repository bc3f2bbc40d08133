/**
 * A hashed timer wheel: many deadlines on one timer, each cancelled in constant time.
 *
 * After a stall of this process, all deadlines would seem to pass although their replies wait to be
 * read. One step therefore advances by at most `lateTicksMax`.
 */
import type { Clock } from '#common';

const fineTickMs = 5;
/** Every call has a timeout of seconds, which need not wake the process 200 times a second. */
const coarseTickMs = 50;
const coarseDelayMsMin = 2000;
const slotCount = 64;
const lateTicksMax = 4;

class ListNode {
  previous: ListNode = this;
  next: ListNode = this;

  get linked(): boolean {
    return this.next !== this;
  }

  unlink(): void {
    this.previous.next = this.next;
    this.next.previous = this.previous;
    this.previous = this;
    this.next = this;
  }

  insertBefore(head: ListNode): void {
    this.previous = head.previous;
    this.next = head;
    head.previous.next = this;
    head.previous = this;
  }
}

export class Deadline extends ListNode {
  readonly expire: () => void;
  rounds: number;

  constructor(rounds: number, expire: () => void) {
    super();
    this.rounds = rounds;
    this.expire = expire;
  }

  /** True if the deadline had neither passed nor been cancelled. */
  cancel(): boolean {
    const pending = this.linked;
    if (pending) this.unlink();
    return pending;
  }
}

export class TimerWheel {
  private readonly fine: Wheel;
  private readonly coarse: Wheel;

  constructor(clock: Clock) {
    this.fine = new Wheel(clock, fineTickMs);
    this.coarse = new Wheel(clock, coarseTickMs);
  }

  add(delayMs: number, expire: () => void): Deadline {
    return (delayMs < coarseDelayMsMin ? this.fine : this.coarse).add(delayMs, expire);
  }
}

class Wheel {
  private readonly clock: Clock;
  private readonly tickMs: number;
  private readonly slots: readonly ListNode[] = Array.from(
    { length: slotCount },
    () => new ListNode(),
  );
  private at = 0;
  private advancedMs = 0;
  private isRunning = false;

  constructor(clock: Clock, tickMs: number) {
    this.clock = clock;
    this.tickMs = tickMs;
  }

  add(delayMs: number, expire: () => void): Deadline {
    const ticks = Math.max(1, Math.ceil(delayMs / this.tickMs));
    const entry = new Deadline(Math.floor((ticks - 1) / slotCount), expire);
    const head = this.slots[(this.at + ticks) % slotCount];
    if (head !== undefined) entry.insertBefore(head);
    if (!this.isRunning) this.start();
    return entry;
  }

  private start(): void {
    this.isRunning = true;
    this.advancedMs = this.clock.monotonicMs();
    this.clock.after(this.tickMs, this.advance);
  }

  private readonly advance = (): void => {
    const nowMs = this.clock.monotonicMs();
    const ticks = Math.min(lateTicksMax, Math.round((nowMs - this.advancedMs) / this.tickMs));
    this.advancedMs = nowMs;
    for (let tick = 0; tick < ticks; tick++) this.tick();
    this.isRunning = this.slots.some((head) => head.linked);
    if (this.isRunning) this.clock.after(this.tickMs, this.advance);
  };

  private tick(): void {
    this.at = (this.at + 1) % slotCount;
    const head = this.slots[this.at];
    if (head === undefined) return;
    // Collected first, since an expiring entry may add and cancel entries of this slot.
    const due: Deadline[] = [];
    for (let node = head.next; node !== head; node = node.next) {
      if (!(node instanceof Deadline)) continue;
      if (node.rounds > 0) node.rounds -= 1;
      else due.push(node);
    }
    for (const entry of due) if (entry.cancel()) entry.expire();
  }
}
