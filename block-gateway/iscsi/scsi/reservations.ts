/** RESERVE and persistent reservations (SPC-3, section 5.6). They exist only in memory. */
import { refuseIf, ScsiError, type Sense, sense, status } from './sense.ts';

/** `free` conflicts with no reservation, and `status` only with a RESERVE. */
export type Access = 'free' | 'status' | 'read' | 'write';

export interface Reservation {
  readonly nexus: string;
  readonly type: number;
}

/** The types: write exclusive or exclusive access, for one nexus, registrants only, or all. */
export const reservationTypes = [1, 3, 5, 6, 7, 8];
const excludesReaders = (type: number): boolean => [3, 6, 8].includes(type);
const admitsRegistrants = (type: number): boolean => type >= 5;
const isHeldByAll = (type: number): boolean => type >= 7;

const registrationsMax = 1024;

export function conflictIf(isConflict: boolean): void {
  if (isConflict) throw new ScsiError(status.reservationConflict);
}

export class Reservations {
  generation = 0;
  /** The registered keys, by nexus. */
  readonly keys = new Map<string, bigint>();
  persistent: Reservation | undefined;
  /** The nexus that holds a RESERVE. */
  private reserver: string | undefined;
  private readonly notify: (nexus: string, attention: Sense) => void;

  constructor(notify: Reservations['notify']) {
    this.notify = notify;
  }

  check(nexus: string, access: Access): void {
    if (access === 'free') return;
    conflictIf(this.reserver !== undefined && this.reserver !== nexus);
    if (this.persistent === undefined || access === 'status' || this.holds(nexus)) return;
    const { type } = this.persistent;
    if (admitsRegistrants(type) && this.keys.has(nexus)) return;
    conflictIf(access === 'write' || excludesReaders(type));
  }

  reserve(nexus: string): void {
    conflictIf(this.keys.size > 0);
    this.reserver = nexus;
  }

  release(nexus: string): void {
    if (this.reserver === nexus) this.reserver = undefined;
  }

  /** The key 0 removes the registration. */
  register(nexus: string, key: bigint): void {
    const { keys, persistent } = this;
    if (key !== 0n) {
      refuseIf(!keys.has(nexus) && keys.size >= registrationsMax, sense.tooManyRegistrations);
      keys.set(nexus, key);
    } else if (keys.delete(nexus) && persistent !== undefined) {
      const isOver = isHeldByAll(persistent.type) ? keys.size === 0 : persistent.nexus === nexus;
      if (isOver) this.end(nexus, persistent);
    }
    this.generation++;
  }

  reservePersistently({ nexus, type }: Reservation): void {
    const { persistent } = this;
    conflictIf(persistent !== undefined && !(this.holds(nexus) && persistent.type === type));
    this.persistent ??= { nexus, type };
  }

  releasePersistent({ nexus, type }: Reservation): void {
    if (this.persistent === undefined || !this.holds(nexus)) return;
    refuseIf(this.persistent.type !== type, sense.invalidRelease);
    this.end(nexus, this.persistent);
  }

  clear(nexus: string): void {
    this.notifyOthers(nexus, sense.reservationsPreempted);
    this.keys.clear();
    this.persistent = undefined;
    this.generation++;
  }

  /** Removes the registrations with `key`, and takes the reservation if one of them held it. */
  preempt(wanted: Reservation, key: bigint): void {
    const { keys, persistent } = this;
    const takes = persistent !== undefined && key === this.holderKey;
    refuseIf(key === 0n && !takes, sense.invalidParameter);
    if (takes) refuseIf(!reservationTypes.includes(wanted.type));
    const losers = [...keys].filter(([, own]) => key === 0n || own === key);
    conflictIf(losers.length === 0);
    for (const [nexus] of losers.filter(([one]) => one !== wanted.nexus)) {
      keys.delete(nexus);
      this.notify(nexus, sense.registrationsPreempted);
    }
    if (takes) this.persistent = wanted;
    if (takes && persistent.type !== wanted.type)
      this.notifyOthers(wanted.nexus, sense.reservationsReleased);
    this.generation++;
  }

  /** 0 if all registrants hold the reservation. */
  get holderKey(): bigint {
    const { persistent } = this;
    if (persistent === undefined || isHeldByAll(persistent.type)) return 0n;
    return this.keys.get(persistent.nexus) ?? 0n;
  }

  holds(nexus: string): boolean {
    const { persistent } = this;
    if (persistent === undefined) return false;
    return isHeldByAll(persistent.type) ? this.keys.has(nexus) : persistent.nexus === nexus;
  }

  private end(by: string, { type }: Reservation): void {
    this.persistent = undefined;
    if (admitsRegistrants(type)) this.notifyOthers(by, sense.reservationsReleased);
  }

  private notifyOthers(by: string, attention: Sense): void {
    for (const nexus of this.keys.keys()) if (nexus !== by) this.notify(nexus, attention);
  }
}
