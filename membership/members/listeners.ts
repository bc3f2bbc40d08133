/**
 * Callbacks for one kind of event. A callback that throws is logged, and does not stop the others.
 */
import type { Logger } from '#common';

export class Listeners {
  private readonly all = new Set<() => void>();
  private readonly log: Logger;

  constructor(log: Logger) {
    this.log = log;
  }

  add(listener: () => void): () => void {
    this.all.add(listener);
    return () => this.all.delete(listener);
  }

  notify(): void {
    for (const listener of [...this.all]) {
      try {
        listener();
      } catch (error) {
        this.log.error({ err: error }, 'a listener for cluster changes failed');
      }
    }
  }
}
