/**
 * The cost of the steps that may run at once. It shrinks while the event loop's turns are long, and
 * grows while they are short and steps wait for room. So a slow processor gets short turns, and
 * slow disks get enough work.
 */

const costMin = 1_200;
const costMax = 32_000;
/** How long a request that arrives at a random time should wait for the loop, on average. */
const delayMsMax = 0.75;
const periodMs = 20;

export class Window {
  cost = costMin;
  /** A step has waited for room in this period. */
  wasFull = false;
  private startMs = Number.NEGATIVE_INFINITY;
  private squares = 0;

  /** Notes that the loop was busy for `turnMs`, until `nowMs`. */
  noteTurn(turnMs: number, nowMs: number): void {
    this.squares += turnMs * turnMs;
    const passedMs = nowMs - this.startMs;
    if (passedMs < periodMs) return;
    // An arrival falls into a turn with a chance of its length, and then waits for half of it.
    const delayMs = this.squares / 2 / passedMs;
    if (delayMs > delayMsMax) this.cost = Math.max(costMin, this.cost * 0.8);
    else if (this.wasFull) this.cost = Math.min(costMax, this.cost * 1.1);
    this.startMs = nowMs;
    this.squares = 0;
    this.wasFull = false;
  }
}
