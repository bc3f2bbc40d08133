/** Backs off from direct I/O after a refusal, whose cause may be a transient lack of resources. */

const skippedWrites = 100;

export class DirectBackoff {
  private skipsLeft = 0;

  /** Call once for each write. */
  shouldTry(): boolean {
    if (this.skipsLeft === 0) return true;
    this.skipsLeft -= 1;
    return false;
  }

  noteRefusal(): void {
    this.skipsLeft = skippedWrites;
  }
}
