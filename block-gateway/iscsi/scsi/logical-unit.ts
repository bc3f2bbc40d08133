/** The state that the sessions of one disk share at this gateway. It ends with the last session. */
import { Gate } from '#common';
import { Changes } from './changes.ts';
import { Reservations } from './reservations.ts';
import { type Sense, sense } from './sense.ts';

/** Each task may hold the data that arrived with its command. */
export const unitTasksMax = 1024;
/** The data that is being transferred. */
export const unitBytesMax = 256 * 2 ** 20;

export interface Initiator {
  /** Names the session's I_T nexus. */
  readonly nexus: string;
  readonly attentions: Set<Sense>;
  notify(attention: Sense): void;
  /** Fails the tasks that have not started, and waits for the running tasks. */
  clearTasks(cause: Sense): Promise<void>;
  close(): void;
}

export class LogicalUnit {
  readonly serial: string;
  readonly initiators = new Set<Initiator>();
  readonly changes = new Changes();
  /** Also counts the aborted tasks whose work has not ended. */
  tasks = 0;
  readonly dataBytes = new Gate({
    name: 'iSCSI disk data',
    inFlightMax: unitBytesMax,
    waitingMax: unitTasksMax,
  });
  readonly reservations = new Reservations((nexus, attention) => {
    for (const one of this.initiators) if (one.nexus === nexus) one.notify(attention);
  });

  constructor(serial: string) {
    this.serial = serial;
  }

  join(initiator: Initiator): void {
    this.initiators.add(initiator);
  }

  leave(initiator: Initiator): void {
    this.initiators.delete(initiator);
    this.reservations.release(initiator.nexus);
  }

  async clearTasks(cause: Sense): Promise<void> {
    await Promise.all([...this.initiators].map((one) => one.clearTasks(cause)));
  }

  /** Persistent reservations survive a reset. */
  async reset(): Promise<void> {
    for (const one of this.initiators) {
      this.reservations.release(one.nexus);
      one.notify(sense.reset);
    }
    await this.clearTasks(sense.reset);
  }
}
