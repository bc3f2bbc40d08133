/** Spaces out attempts at direct I/O after one was refused. The cause may pass, such as a lack of descriptors or aligned memory. */

const skippedWrites = 100;

export class DirectBackoff {
  private skipsLeft = 0;

  /** Ask once for each write. */
  shouldTry(): boolean {
    if (this.skipsLeft === 0) return true;
    this.skipsLeft -= 1;
    return false;
  }

  noteRefusal(): void {
    this.skipsLeft = skippedWrites;
  }
}
