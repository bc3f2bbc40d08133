/** Three members with a device and a client each, between which calls can be delayed and lost. */
import { Failure } from '#common';
import type { DeviceService, RowAttempt } from '#wire';
import type { Cluster } from '../cluster.ts';
import { FilteredDevice } from './filtered-device.ts';
import { TestReplicas, type TestReplicasOptions } from './world.ts';

/** What becomes of an attempt that is handed to an owner. `run` delivers it. */
export type Hop = <T>(attempt: RowAttempt, run: () => Promise<T>) => Promise<T>;

export const connectionLost = (): Failure =>
  new Failure('unreachable', 'connection-lost', 'The call was lost');

export class TestMembers extends TestReplicas {
  /** Member 0 has the first primary of every row. */
  readonly members: readonly Cluster[];
  readonly contacts = this.devices.map(() => ({ isResponsive: true, sinceUs: 0, roundTripMs: 0 }));
  /** The members that answer `write_row`. */
  readonly owning = new Set(this.devices.keys());
  /** The owner of each attempt that was handed over. */
  readonly hops: number[] = [];
  hop: Hop = (_attempt, run) => run();

  constructor(options: TestReplicasOptions & { readonly skewsUs?: readonly number[] } = {}) {
    super(options);
    this.members = this.devices.map((_, self) => {
      const devices = this.devices.map(({ service }, at) =>
        at === self ? service : this.remote(at),
      );
      return this.cluster(options.skewsUs?.[self], { devices: new Map(devices.entries()) });
    });
  }

  member(at: number): Cluster {
    const member = this.members[at];
    if (member === undefined) throw new RangeError(`no member ${at}`);
    return member;
  }

  /** Its device fails every call, and its connections are closed. */
  kill(at: number): void {
    this.device(at).faults.down = true;
    Object.assign(this.contacts[at] ?? {}, { isResponsive: false, sinceUs: this.clock.nowUs() });
  }

  private remote(at: number): DeviceService {
    const rowOwner = {
      writeRow: (attempt: RowAttempt) => {
        this.hops.push(at);
        return this.hop(attempt, () => this.member(at).rowOwner.writeRow(attempt));
      },
    };
    return Object.defineProperties(new FilteredDevice(this.device(at).service, (_, run) => run()), {
      contact: { value: this.contacts[at] },
      rowOwner: { get: () => (this.owning.has(at) ? rowOwner : undefined) },
    });
  }
}
