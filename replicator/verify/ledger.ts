/** What verification knows between restarts (docs/formats/verification.md). */
import { crc32c } from '#common';
import type { CursorStore } from '../devices/cursor.ts';
import type { CheckProgress } from './checker.ts';
import type { Counts, Finding, Repair, Subject } from './findings.ts';

export interface Entry {
  readonly subject: Subject;
  readonly finding: Finding;
}

export interface Run extends CheckProgress {
  /** `Ledger.causes` when the check began. */
  readonly causes: number;
  readonly workMs: number;
}

export interface Ledger {
  /** Counts the events that may have caused damage. */
  causes: number;
  /** `causes` after the last accepted loss, until a check has judged everything since. */
  lossCause?: number | undefined;
  /** The program and the ring when they were last compared. */
  program?: string;
  ring?: string;
  last?:
    | ({ readonly endedUs: number; readonly counts: Counts } & Omit<Run, 'position'>)
    | undefined;
  /** The background check that is under way. */
  run?: Run | undefined;
  lost: Entry[];
  /** The number of lost items that exceed the limit of the list of findings. */
  unlisted: number;
  /** The latest repairs, the newest last. */
  repairs?: Repair[];
}

const name = 'verification';
const format = 'pileus-verification';

export const emptyLedger = (): Ledger => ({ causes: 1, lost: [], unlisted: 0 });

/** A damaged file, or one of another version, is dropped: the next check finds everything again. */
export async function loadLedger(cursors: CursorStore): Promise<Ledger> {
  const text = String((await cursors.load(name)) ?? '');
  const [head, body = ''] = text.split('\n');
  return head === headOf(body) ? JSON.parse(body) : emptyLedger();
}

export function saveLedger(cursors: CursorStore, ledger: Ledger): Promise<void> {
  const body = JSON.stringify(ledger);
  return cursors.save(name, `${headOf(body)}\n${body}`);
}

const headOf = (body: string): string => `${format} 1 ${crc32c(Buffer.from(body))}`;
