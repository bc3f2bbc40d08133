/** The workload: attaches guests, runs operations, and verifies all data after recovery. */

import { Controllers } from './controllers.ts';
import { FullChecks } from './full-checks.ts';
import type { Gateway } from './gateway.ts';
import { Guest } from './guest.ts';
import { Operations } from './operations.ts';
import { SnapshotReaders } from './snapshot-readers.ts';
import type { TenantParts } from './tenant-parts.ts';
import type { VolumeModel } from './volume-model.ts';

export interface WorkloadRate {
  readonly thinkMs: number;
  readonly operationMs: number;
}

const people = 3;
const endMsMax = 10 * 60_000;
const volumesAtFirst = 3;
/** A guest is stopped after this many I/O errors. */
const errorsMax = 20;

export class Tenants {
  operations = 0;
  /** Called when a gateway starts an attempt of an operation. */
  onAttempt: (gateway: Gateway, volumeId: string) => void = () => undefined;
  readonly volumes: VolumeModel[] = [];
  private readonly parts: TenantParts;
  private readonly all: Operations;
  private readonly visits: SnapshotReaders;
  readonly fullChecks: FullChecks;
  private pace: WorkloadRate = { thinkMs: 1000, operationMs: 1000 };
  private isWorking = false;
  private working: Promise<void>[] = [];

  constructor(parts: TenantParts) {
    this.parts = parts;
    const onAttempt = (gateway: Gateway, volumeId: string) => this.onAttempt(gateway, volumeId);
    const controllers = new Controllers({ ...parts, onAttempt });
    this.visits = new SnapshotReaders(parts);
    const { visits, volumes } = this;
    this.all = new Operations({
      ...parts,
      controllers,
      visits,
      volumes,
      leave: (volume) => this.leave(volume),
    });
    this.fullChecks = new FullChecks({
      ...parts,
      controllers,
      visits,
      volumes,
      operations: this.all,
      ends: (what, work) => this.ends(what, work),
    });
  }

  begin(pace: WorkloadRate): void {
    this.pace = pace;
    this.isWorking = true;
    this.working = Array.from({ length: people }, () => this.live());
    this.working.push(this.attend());
  }

  /** Stops the workload and reads all volumes and snapshots. No fault may be active. */
  async settle(): Promise<void> {
    this.isWorking = false;
    await this.ends('an operation', Promise.all(this.working));
    for (const volume of this.volumes) await this.leave(volume);
    for (const volume of this.volumes) {
      const { number, home, points } = volume;
      await this.ends(`a guest of volume ${number} at ${home.name}`, this.arrive(volume));
      await this.leave(volume);
      for (const point of points.values()) {
        const what = `a reader of snapshot ${point.id} of volume ${number} at ${home.name}`;
        await this.ends(what, this.visits.whole(volume, point));
      }
    }
  }

  private async ends(what: string, work: Promise<unknown>): Promise<void> {
    const { time, report } = this.parts;
    const timer = time.after(endMsMax, () => report(`${what} does not come to an end`));
    await work;
    timer.cancel();
  }

  onLongWrite: (gateway: Gateway) => void = () => {};

  /** A power loss also ends the machine's guests. */
  losePower(gateway: Gateway): void {
    this.switchOff(gateway);
    for (const volume of this.volumes) if (volume.home === gateway) volume.doubt();
  }

  /** Crashes all guests of a gateway. */
  switchOff(gateway: Gateway): void {
    for (const { guests } of this.volumes)
      for (const guest of guests) if (guest.gateway === gateway) guest.vanish();
  }

  private async live(): Promise<void> {
    const { time, random, fail } = this.parts;
    while (this.isWorking) {
      await time.sleep(random.unit() * 2 * this.pace.operationMs);
      if (!this.isWorking) return;
      try {
        if (this.volumes.length < volumesAtFirst) await this.all.create();
        else await this.all.some();
      } catch (error) {
        fail(error);
      }
      this.operations += 1;
    }
  }

  /** Attaches guests to volumes that have none. */
  private async attend(): Promise<void> {
    const { time, random } = this.parts;
    while (this.isWorking) {
      await time.sleep(500 + random.unit() * 500);
      for (const volume of this.volumes) {
        for (const guest of volume.guests) {
          if (guest.errors < errorsMax) continue;
          this.parts.note(`a guest of volume ${volume.number} is switched off after errors`);
          guest.vanish();
          volume.doubt();
        }
        if (volume.isOpen && volume.guests.size === 0 && random.below(3) === 0)
          void this.arrive(volume);
      }
    }
  }

  private async arrive(volume: VolumeModel): Promise<void> {
    const { seeds, time, moments, report } = this.parts;
    const { home: gateway } = volume;
    const { thinkMs } = this.pace;
    const onAnswer = () => {
      this.operations += 1;
    };
    const shared = { random: seeds(), time, moments, report, thinkMs, onAnswer };
    const onLongWrite = () => this.onLongWrite(gateway);
    await new Guest({ ...shared, volume, gateway, onLongWrite }).start();
  }

  /** Stops all guests, by force after a minute. */
  private async leave(volume: VolumeModel): Promise<void> {
    const { time } = this.parts;
    const guests = [...volume.guests];
    const done = Promise.all(guests.map((guest) => guest.leave())).then(() => true);
    if ((await Promise.race([done, time.sleep(60_000)])) === true) return;
    this.parts.note(`guests of volume ${volume.number} do not come to an end`);
    for (const guest of guests) guest.vanish();
    volume.doubt();
  }
}
