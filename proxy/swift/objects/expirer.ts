/**
 * The object expirer, which frees objects past their `X-Delete-At`. Reads already hide them.
 *
 * A write with an expiry first adds a note to the set of the hour when it is due
 * (`stages/expirer.ts`), and so does each region that receives the object. The job processes the
 * hours in order, and advances past empty hours. Each deletion is a compare-and-set, so an object
 * that was rewritten meanwhile is kept.
 *
 * A step handles one page of notes and stores its position, so a round survives a restart.
 *
 * The job moves past an hour only when the hour has certainly passed. A cursor in the future is
 * rewound.
 */

import {
  type BackgroundWork,
  inParallel,
  isFailure,
  isInFuture,
  messageOf,
  type RoundProgress,
  type RunningJob,
  type StepOutcome,
  startJob,
} from '#common';
import { expirySet, noteExpiry, type ObjectAddress } from '#objects';
import { countNotes, finishNote, listNotes, type Note, readNote, writeNote } from '../notes.ts';
import type { SwiftServices } from '../swift-request.ts';

const hourS = 3_600;
const pageMax = 1_000;
const inFlightMax = 128;
/** A round's progress counts the notes of at most this many hours. */
const countedHoursMax = 168;
/** A cursor in the future does not tell when it jumped, so this many hours are read again. */
const rewoundHours = 31 * 24;
/** The cursor is stored after this many empty hours, so that idle disks can spin down. */
const unstoredHoursMax = 24;
const cursorSet = 'expirer';
/** The first hour that may still have notes. */
const firstHourKey = 'hour';
/** `HOUR/KEY` of the last note that the round has read; empty between rounds. */
const positionKey = 'position';

interface Round {
  firstHour: number;
  hour: number;
  after: string;
  saved: string;
  notesRead: number;
  readonly notesTotal: number;
  error?: unknown;
}

/** `noteExpiry` for a Swift request. */
export function queueExpiry(
  { objects: { records }, clock }: Pick<SwiftServices, 'objects' | 'clock'>,
  address: ObjectAddress,
  deleteAtS: number,
  options: { readonly frees: boolean },
): Promise<void> {
  return noteExpiry({ records, clock }, address, deleteAtS, options);
}

/** Undefined where objects do not expire. */
export function startExpirer(services: SwiftServices): RunningJob | undefined {
  const { clock, log, observers, offers, swift, isPaused } = services;
  if (!offers.has('expirer')) return undefined;
  const pace = { restRatio: 1, idleMs: swift.expireIntervalMs, isPaused };
  return startJob(new Expirer(services), { clock, log, observers, ...pace });
}

type ExpirerParts = Pick<SwiftServices, 'objects' | 'clock' | 'log'>;

export class Expirer implements BackgroundWork {
  readonly name = 'expirer';
  readonly job = 'expiry';
  lastError: unknown;
  private readonly services: ExpirerParts;
  private round: Round | undefined;
  /** The cursor as stored, and as this process has advanced it since. */
  private cursor: { readonly stored: number; readonly hour: number } | undefined;

  constructor(services: ExpirerParts) {
    this.services = services;
  }

  progress(): RoundProgress | undefined {
    const { round } = this;
    return round && { done: round.notesRead, total: round.notesTotal, unit: 'objects' };
  }

  async step(): Promise<StepOutcome> {
    const { objects } = this.services;
    this.round ??= await this.openRound();
    const { round } = this;
    // Checked only now, so that the cursor is stored before the first note that has to wait.
    if (round === undefined || objects.holdsExpiry()) return 'idle';
    const range = { after: round.after, limit: pageMax };
    const coversPassedHour = round.after === '' && round.hour < this.passedHour();
    const { entries, more } = await listNotes(objects, expirySet(round.hour), range);
    const due = entries.filter((note) => this.isDue(note));
    await inParallel(due, inFlightMax, (note) => this.expire(round, note));
    round.notesRead += entries.length;
    if (more) {
      round.after = entries.at(-1)?.key ?? '';
      await this.save(round, `${round.hour}/${round.after}`);
      return 'busy';
    }
    if (round.hour < this.passedHour()) {
      await this.leaveHour(round, coversPassedHour && entries.length === 0);
      return 'busy';
    }
    await this.save(round, '');
    this.lastError = round.error;
    this.round = undefined;
    return 'idle';
  }

  private isDue({ value }: Note): boolean {
    return Number(value) * 1_000_000 <= this.services.clock.earliestUs();
  }

  private passedHour(): number {
    return Math.floor(this.services.clock.earliestUs() / 1_000_000 / hourS);
  }

  private async openRound(): Promise<Round | undefined> {
    const { objects } = this.services;
    const firstHour = await this.readFirstHour();
    if (firstHour === undefined) return undefined;
    const saved = (await readNote(objects, cursorSet, positionKey)) ?? '';
    const savedHour = Number.parseInt(saved, 10);
    const isResumed = savedHour >= firstHour && savedHour <= this.passedHour();
    const hour = isResumed ? savedHour : firstHour;
    const after = isResumed ? saved.slice(saved.indexOf('/') + 1) : '';
    let notesTotal = 0;
    for (let each = hour; each <= Math.min(this.passedHour(), hour + countedHoursMax); each++)
      notesTotal += await countNotes(objects, expirySet(each));
    return { firstHour, hour, after, saved, notesRead: 0, notesTotal };
  }

  /** Undefined if the cursor must be set, but the time is not confirmed. */
  private async readFirstHour(): Promise<number | undefined> {
    const { objects, clock } = this.services;
    const known = await readNote(objects, cursorSet, firstHourKey);
    const stored = Number(known);
    if (this.cursor?.stored !== stored) this.cursor = { stored, hour: stored };
    const { hour } = this.cursor;
    if (known !== undefined && !isInFuture(clock, hour * hourS * 1_000_000)) return hour;
    if (!clock.isConfirmed()) return undefined;
    // No note can predate the first start.
    const firstHour = this.passedHour() - (known === undefined ? 1 : rewoundHours);
    await this.storeCursor(firstHour);
    return firstHour;
  }

  private async storeCursor(hour: number): Promise<void> {
    await this.write(firstHourKey, String(hour));
    this.cursor = { stored: hour, hour };
  }

  /**
   * An object that cannot be deleted keeps `firstHour` at its hour, and holds up no other object.
   */
  private async leaveHour(round: Round, wasEmpty: boolean): Promise<void> {
    const { hour } = round;
    if (hour === round.firstHour) {
      const listRest = () => listNotes(this.services.objects, expirySet(hour), { limit: 1 });
      if (wasEmpty || (await listRest()).entries.length === 0) {
        const stored = this.cursor?.stored ?? 0;
        if (round.notesRead > 0 || hour + 1 - stored >= unstoredHoursMax)
          await this.storeCursor(hour + 1);
        else this.cursor = { stored, hour: hour + 1 };
        round.firstHour += 1;
      }
    }
    round.hour += 1;
    round.after = '';
  }

  private async save(round: Round, position: string): Promise<void> {
    if (position !== round.saved) await this.write(positionKey, position);
    round.saved = position;
  }

  private write(key: string, value: string): Promise<void> {
    return writeNote(this.services.objects, cursorSet, { key, value }, { frees: true });
  }

  private async expire(round: Round, note: Note): Promise<void> {
    const { objects, log } = this.services;
    const [account = '', container = '', ...rest] = note.key.split('/');
    try {
      await this.deleteIfDue({ account, container, object: rest.join('/') }).catch(
        (error: unknown) => {
          if (!isFailure(error, 'missing')) throw error;
        },
      );
      // The clock may have been set back since the note was due.
      if (this.isDue(note)) await finishNote(objects, expirySet(round.hour), note);
    } catch (error) {
      if (round.error === undefined)
        log.info(
          { object: note.key, reason: messageOf(error) },
          'failed to delete an expired object; will retry',
        );
      round.error ??= error;
      this.lastError = round.error;
    }
  }

  private async deleteIfDue(noted: ObjectAddress): Promise<void> {
    const { containers, objects } = this.services.objects;
    const container = await containers.open(noted.account, noted.container);
    const ref = { container, name: noted.object };
    try {
      // An expired object counts as absent, so this condition protects any live object.
      await objects.delete(ref, { conditions: { ifNoneMatch: ['*'] }, leaves: 'nothing' });
    } catch (error) {
      if (!isFailure(error) || error.code !== 'condition-failed') throw error;
      // A write that failed may have replaced the note of the object's own time.
      const { deleteAtS } = await objects.head(ref).catch((cause: unknown) => {
        if (!isFailure(cause, 'missing')) throw cause;
        // The object has expired here, but not yet by the clock of an asynchronous bucket's home.
        return { deleteAtS: Math.floor(this.services.clock.latestUs() / 1_000_000) };
      });
      if (deleteAtS !== undefined)
        await queueExpiry(this.services, noted, deleteAtS, { frees: true });
    }
  }
}
