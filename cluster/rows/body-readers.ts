/**
 * Keeps the lent body of a row out of its pool while a replica may still read it. That includes stragglers, calls past their deadline,
 * and handoffs that are asked after the quorum has answered.
 */
import type { Buffer } from 'node:buffer';
import { assert, giveBack, shareLoan } from '#common';
import { isReply } from '../replica.ts';

export class BodyReaders {
  private readonly held: Buffer;
  /** The calls in flight, and one until `end`. */
  private count = 1;

  constructor(body: Buffer) {
    this.held = shareLoan(body);
  }

  /** After a failure that is not the device's reply, the bytes may still wait in a socket. They are then left to the garbage collector. */
  track<T>(call: Promise<T>): Promise<T> {
    // Invariant: no call starts after the body has returned to its pool.
    assert(this.count > 0, 'the body is still held');
    this.count += 1;
    call.then(this.end, (error: unknown) => {
      if (isReply(error)) this.end();
    });
    return call;
  }

  /** To be called once, when no further call can start. */
  readonly end = (): void => {
    if (--this.count === 0) giveBack(this.held);
  };
}
