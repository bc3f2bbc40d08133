/** The calls between regions, and the exchange of one account's registers in both directions. */
import type { Reconciled } from './reconcile.ts';
import {
  type Digests,
  differingSlots,
  digestsOf,
  type NamedRegister,
  type Registers,
  rootOf,
  slotOf,
} from './registers.ts';

export interface Answer extends Omit<Reconciled, 'registers'> {
  /** Absent if their root is the caller's. */
  readonly digests?: Digests;
}

export interface Batch {
  readonly registers: readonly NamedRegister[];
  /** The slots that did not fit. */
  readonly rest: readonly string[];
}

export interface IamCalls {
  /** Stores the key that signs the caller's sessions. Returns the accounts that use IAM. */
  greet(publicKey: string): Promise<readonly string[]>;
  /** Returns when the registers are in force. Without registers, the call only compares. */
  merge(account: string, root: string, registers: readonly NamedRegister[]): Promise<Answer>;
  fetch(account: string, slots: readonly string[]): Promise<Batch>;
}

export interface ExchangeParts {
  reconcile(account: string, incoming?: readonly NamedRegister[]): Promise<Reconciled>;
  /** Urgent calls do not queue behind objects and volumes, so that revocations arrive first. */
  peer(isUrgent: boolean): IamCalls;
}

export interface Exchanged {
  readonly differences: number;
  /** Everything that this region had at the start is in force in the other region. */
  readonly isComplete: boolean;
}

const batchLengthMax = 8 * 1024 * 1024;
const urgentLengthMax = 64 * 1024;
const urgentSlotsMax = 8;

export async function exchange(parts: ExchangeParts, account: string): Promise<Exchanged> {
  const { registers, isSettled } = await parts.reconcile(account);
  const own = digestsOf(registers);
  const root = rootOf(own);
  let answer = await parts.peer(true).merge(account, root, []);
  let differences = 0;
  const differing = () => differingSlots(own, answer.digests ?? own);
  for (let slots: readonly string[] = differing(); slots.length > 0;) {
    const { length, ...batch } = batchOf(registers, slots);
    answer = await parts.peer(length <= urgentLengthMax).merge(account, root, batch.registers);
    differences += answer.merged;
    slots = batch.rest;
  }
  let isComplete = isSettled && answer.isSettled;
  for (let slots: readonly string[] = differing(); slots.length > 0;) {
    const batch = await parts.peer(slots.length <= urgentSlotsMax).fetch(account, slots);
    const received = await parts.reconcile(account, batch.registers);
    differences += received.merged;
    isComplete &&= received.isSettled;
    slots = batch.rest;
  }
  return { differences, isComplete };
}

export function answerOf({ registers, ...outcome }: Reconciled, root: string): Answer {
  const digests = digestsOf(registers);
  return rootOf(digests) === root ? outcome : { ...outcome, digests };
}

export function batchOf(all: Registers, slots: readonly string[]): Batch & { length: number } {
  const bySlot = Map.groupBy(all, ([name]) => slotOf(name));
  const taken: NamedRegister[][] = [];
  let length = 0;
  for (const slot of slots) {
    if (length >= batchLengthMax) break;
    taken.push(bySlot.get(slot) ?? []);
    length += JSON.stringify(taken.at(-1)).length;
  }
  return { registers: taken.flat(), rest: slots.slice(taken.length), length };
}
