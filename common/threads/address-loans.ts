/**
 * Lends large buffers to other threads by their address, without a copy. It needs koffi.
 *
 * 1. The lender holds the buffer under a number, and sends the number with the buffer's address.
 * 2. The borrower makes a view of the address, with an `ArrayBuffer` of its own, and lends it on as
 *    in `lent-buffers.ts`.
 * 3. When the view is given back its `ArrayBuffer` is detached. Then, or when the `ArrayBuffer` is
 *    garbage-collected, the lender is told.
 *
 * Invariant: the lender holds the memory for as long as any view of it can be read in another
 * thread.
 */
import { Buffer } from 'node:buffer';
import { giveBack, lendFor, shareLoan } from '../lent-buffers.ts';
import { markAligned } from '../memory/aligned-pool.ts';
import { InFlightMap } from '../memory/in-flight-map.ts';
import type { Koffi } from '../system/koffi.ts';

export type AddressLoan = readonly [lender: number, id: number, address: number, bytes: number];

const pageBytes = 4096;

export class AddressLoans {
  private readonly koffi: Koffi;
  private readonly self: number;
  private readonly notifyLender: (loan: AddressLoan) => void;
  private readonly held = new InFlightMap<number, { buffer: Buffer; borrower: number }>();
  private readonly collected: FinalizationRegistry<AddressLoan>;
  private lastId = 0;

  constructor(koffi: Koffi, self: number, notifyLender: (loan: AddressLoan) => void) {
    this.koffi = koffi;
    this.self = self;
    this.notifyLender = notifyLender;
    this.collected = new FinalizationRegistry(notifyLender);
  }

  /** The buffer must not change until its pool has it back. */
  lend(buffer: Buffer, borrower: number): AddressLoan {
    this.held.set(++this.lastId, { buffer: shareLoan(buffer), borrower });
    return [this.self, this.lastId, Number(this.koffi.address(buffer)), buffer.length];
  }

  returned(id: number): void {
    const loan = this.held.get(id);
    this.held.delete(id);
    if (loan !== undefined) giveBack(loan.buffer);
  }

  get borrowers(): number[] {
    return [...new Set([...this.held.all().values()].map(({ borrower }) => borrower))];
  }

  /** Takes back the buffers that a thread still had on loan when it ended. */
  returnedBy(thread: number): void {
    for (const [id, { borrower }] of [...this.held.all()])
      if (borrower === thread) this.returned(id);
  }

  borrow(loan: AddressLoan): Buffer {
    const [, , address, bytes] = loan;
    const memory = this.koffi.view(BigInt(address), bytes);
    if (address % pageBytes === 0) markAligned(memory);
    this.collected.register(memory, loan, loan);
    const keep = () => {
      memory.transfer(0);
      this.collected.unregister(loan);
      this.notifyLender(loan);
    };
    return lendFor({ keep }, Buffer.from(memory), 0, bytes);
  }
}
