/** Tracks the containers that this worker has changed, until `RecentUsage` collects them. */

import type { Container } from '../containers/container-service.ts';
import { type CountedContainer, countedOf } from '../containers/counted-container.ts';

/** The creation or deletion of a container. */
export interface ContainerEvent extends CountedContainer {
  readonly account: string;
  readonly isDeleted: boolean;
}

export interface Changes {
  /** The IDs of containers whose rows were written. */
  readonly written: readonly string[];
  readonly facts: readonly ContainerEvent[];
}

/** Older changes are dropped, and found by the next count of the whole account. */
const changesMax = 4_096;

export class ChangedContainers {
  private readonly written = new Set<string>();
  private facts: ContainerEvent[] = [];

  noteWritten(id: string): void {
    if (this.written.has(id)) return;
    if (this.written.size >= changesMax) {
      const [oldest = ''] = this.written;
      this.written.delete(oldest);
    }
    this.written.add(id);
  }

  note(what: 'created' | 'deleted', container: Container): void {
    if (this.facts.length >= changesMax) this.facts.shift();
    const { account } = container;
    this.facts.push({ ...countedOf(container), account, isDeleted: what === 'deleted' });
  }

  take(): Changes {
    const changes = { written: [...this.written], facts: this.facts };
    this.written.clear();
    this.facts = [];
    return changes;
  }
}
