/** Random operations on the volume service, each with its effect on the model. */
import type { BackupRecord } from '#block-gateway';
import { isFailure, randomUuid } from '#common';
import { SlowBackups } from './backups.ts';
import { Content, type Moment } from './content.ts';
import type { Controllers } from './controllers.ts';
import type { SnapshotReaders } from './snapshot-readers.ts';
import { sectorBytes, stamped } from './stamps.ts';
import type { TenantParts } from './tenant-parts.ts';
import { type Point, retainedMs, VolumeModel } from './volume-model.ts';

export interface OperationParts extends TenantParts {
  readonly controllers: Controllers;
  readonly visits: SnapshotReaders;
  readonly volumes: VolumeModel[];
  readonly leave: (volume: VolumeModel) => Promise<void>;
}

type Run = (volume: VolumeModel) => Promise<void>;

/** Each seed favors one group, since many bugs need several related operations on a volume. */
const habits: readonly (readonly string[])[] = [
  [],
  ['backup', 'revert'],
  ['clone', 'restore', 'forget', 'delete'],
  ['make', 'restore', 'replace', 'delete'],
  ['limit', 'cut', 'extend'],
];
const habitShare = 8;

const volumesMax = 8;
const pointsMax = 5;
const backupsMax = 12;
const instantAgeMs = 5000;
const pauseMsMax = 1500;
const togetherMs = 30;
const visitsMax = 3;
const project = 'p';

interface Backup {
  readonly record: BackupRecord;
  readonly point: Point;
}

export class Operations {
  private readonly parts: OperationParts;
  private readonly kinds: readonly Run[];
  private readonly store: SlowBackups;
  private readonly backups: Backup[] = [];
  private numbers = 0;

  constructor(parts: OperationParts) {
    this.parts = parts;
    this.store = new SlowBackups(parts.time, parts.seeds());
    const all: Record<string, readonly [share: number, run: Run]> = {
      snapshot: [4, async (volume) => void (await this.snapshot(volume))],
      together: [1, (volume) => this.together(volume)],
      backup: [4, (volume) => this.backup(volume)],
      restore: [2, () => this.restore()],
      visit: [6, (volume) => this.visit(volume)],
      clone: [3, (volume) => this.clone(volume)],
      make: [2, (volume) => this.make(volume)],
      revert: [1, (volume) => this.revert(volume)],
      replace: [1, (volume) => this.replace(volume)],
      extend: [4, (volume) => this.extend(volume)],
      limit: [4, (volume) => this.limit(volume)],
      forget: [2, (volume) => this.deleteSnapshot(volume)],
      delete: [2, (volume) => this.delete(volume)],
      move: [2, (volume) => this.move(volume)],
      vanish: [3, (volume) => this.vanish(volume)],
      cut: [3, async (volume) => this.cut(volume)],
    };
    const habit = this.one(habits) ?? [];
    this.kinds = Object.entries(all)
      .filter(([name]) => !parts.without.includes(name))
      .flatMap(([name, [share, run]]) =>
        Array<Run>(share * (habit.includes(name) ? habitShare : 1)).fill(run),
      );
  }

  /** Runs a random operation on an idle volume. */
  async some(): Promise<void> {
    const volume = this.one(this.parts.volumes.filter(({ isBusy }) => !isBusy));
    const run = this.one(this.kinds);
    if (volume === undefined || run === undefined) return;
    volume.isBusy = true;
    try {
      await run(volume);
    } finally {
      volume.isBusy = false;
    }
  }

  /** Deletes a snapshot and a volume. No other operation may be running. */
  async deleteSomething(): Promise<void> {
    const withPoints = this.one(this.parts.volumes.filter(({ points }) => points.size > 0));
    if (withPoints !== undefined) await this.deleteSnapshot(withPoints);
    const volume = this.one(this.parts.volumes);
    if (volume !== undefined) await this.delete(volume);
  }

  private async make(volume: VolumeModel): Promise<void> {
    if (this.parts.volumes.length >= volumesMax) await this.delete(volume);
    else await this.create();
  }

  async create(): Promise<void> {
    const { controllers, random, gateways } = this.parts;
    const sectors = 8 * (24 + random.below(80));
    const known = this.known({ content: new Content(sectors) });
    const home = this.one(gateways);
    if (home === undefined) return;
    const { id, number, retentionS } = known;
    const isFilled = random.below(3) > 0;
    const stamp = known.nextStamp();
    async function* stream() {
      for (let at = 0; at < sectors; at += 16) yield stamped(stamp, at, Math.min(16, sectors - at));
    }
    const outcome = await controllers.operate(`create volume ${number}`, { id, home }, (volumes) =>
      volumes.create({
        id,
        name: `v${number}`,
        project,
        retentionS,
        sizeBytes: sectors * sectorBytes,
        ...(isFilled ? { from: { stream: stream() } } : {}),
      }),
    );
    if ('refused' in outcome) return this.unexpected('create', outcome.refused);
    known.madeAt = this.parts.moments.next();
    if (isFilled) known.content.write(0, sectors, { stamp, requested: 0, answered: 0 });
    this.parts.volumes.push(known);
  }

  private known(more: {
    readonly content: Content;
    readonly origin?: Point['bounds'];
    readonly home?: VolumeModel['home'];
    readonly retentionS?: number;
  }): VolumeModel {
    const { random, moments, gateways } = this.parts;
    const [first] = gateways;
    const home = more.home ?? this.one(gateways) ?? first;
    if (home === undefined) throw new Error('there are no gateways');
    return new VolumeModel({
      id: randomUuid(random),
      number: ++this.numbers,
      moments,
      ...more,
      home,
      retentionS: more.retentionS ?? (random.below(4) === 0 ? 0 : 3600),
    });
  }

  private one<T>(from: readonly T[]): T | undefined {
    return from[this.parts.random.below(Math.max(1, from.length))];
  }

  private unexpected(what: string, why: Error): void {
    this.parts.report(`${what} is refused: ${why.message}`);
  }

  /** Snapshots the current state or a recent point in time. */
  private async snapshot(volume: VolumeModel): Promise<Point | undefined> {
    const { random, moments, controllers, time } = this.parts;
    if (volume.points.size >= pointsMax) await this.deleteSnapshot(volume);
    const id = `s${++this.numbers}`;
    const at = this.instantOf(volume);
    const isPast = volume.retentionS > 0 && random.below(3) > 0 && this.isDated(volume, at);
    const past = isPast ? volume.pointAt(at, this.parts.instantMs + 2) : undefined;
    const when = past && { atMs: Math.round(at + time.nowUs() / 1000 - time.monotonicMs()) };
    const begun = moments.next();
    const end = volume.beginPoint();
    const what = `snapshot ${id} of volume ${volume.number}${past ? ` at ${at}` : ''}`;
    const where = { id: volume.id, home: volume.home, stays: true };
    const outcome = await controllers.operate(what, where, async (volumes) => {
      if (this.parts.clockAhead().length > 0)
        this.checkOldest(volume, (await volumes.get(volume.id)).oldestMs);
      return await volumes.snapshot(volume.id, { id, ...when });
    });
    const now = end();
    const known = past && { ...past, ...(volume.isSameSince(begun) ? {} : lost(volume)) };
    const point = { id, ...(known ?? now) };
    if ('refused' in outcome) {
      const isExpired = isFailure(outcome.refused) && outcome.refused.code === 'not-in-retention';
      if (!past || isExpired) this.unexpected(what, outcome.refused);
      return undefined;
    }
    volume.points.set(id, point);
    return point;
  }

  /** The restore points from before a jump must outlast it. */
  private checkOldest(volume: VolumeModel, oldestMs = 0): void {
    const { time, report } = this.parts;
    if (this.isDated(volume, volume.madeAt) && oldestMs > time.nowUs() / 1000 + retainedMs)
      report(`volume ${volume.number} has lost its restore points`);
  }

  /** Writes under a clock that is ahead have no true date (common/time/DESIGN.md). */
  private isDated({ madeAt }: VolumeModel, at: Moment): boolean {
    const { clockAhead, instantMs } = this.parts;
    return clockAhead().every(
      ({ fromMs, untilMs }) => fromMs > at + instantMs + 2 || untilMs < madeAt - retainedMs,
    );
  }

  /** Half of the instants fall between two close writes to one sector, mostly in one segment. */
  private instantOf({ content }: VolumeModel): Moment {
    const { random, moments, instantMs } = this.parts;
    const now = moments.next();
    const pauses = content.lastPauses().filter(({ from, until }) => {
      const isShort = until - from > 2 * instantMs && until - from < pauseMsMax;
      return isShort && from - pauseMsMax > now - retainedMs;
    });
    const pause = random.below(2) === 0 ? this.one(pauses) : undefined;
    return pause ? Math.round((pause.from + pause.until) / 2) : now - random.below(instantAgeMs);
  }

  /** A group snapshot of two volumes at one gateway. */
  private async together(volume: VolumeModel): Promise<void> {
    const { volumes, controllers } = this.parts;
    const others = volumes.filter(({ isBusy, home }) => !isBusy && home === volume.home);
    const other = this.one(others);
    if (other === undefined || volume.points.size + other.points.size >= 2 * pointsMax) return;
    other.isBusy = true;
    const id = `s${++this.numbers}`;
    const both = [volume, other];
    const ends = both.map((one) => one.beginPoint());
    const what = `snapshot ${id} of volumes ${volume.number} and ${other.number} together`;
    const where = { id: volume.id, home: volume.home, stays: true };
    const outcome = await controllers.operate(what, where, (service) =>
      service.snapshotTogether(new Map(both.map((one) => [one.id, id]))),
    );
    const points = ends.map((end) => ({ id, ...end() }));
    if ('refused' in outcome) this.unexpected(what, outcome.refused);
    else for (const [at, point] of points.entries()) both[at]?.points.set(id, point);
    other.isBusy = false;
  }

  /** Backs up a new snapshot, usually incrementally. */
  private async backup(volume: VolumeModel): Promise<void> {
    const { random, controllers } = this.parts;
    const point = await this.snapshot(volume);
    if (point === undefined) return;
    const before = this.one(
      this.backups.filter(
        ({ record }) => record.volume === volume.id && volume.points.has(record.snapshot),
      ),
    );
    const parent = before !== undefined && random.below(5) > 0 ? { parent: before.record } : {};
    const id = `b${++this.numbers}`;
    const what = `backup ${id} of volume ${volume.number} ${point.id}`;
    const outcome = await controllers.operate(
      what,
      { id: volume.id, home: volume.home },
      (volumes) =>
        volumes.backup({
          id,
          volume: volume.id,
          snapshot: point.id,
          prefix: `v/${id}`,
          ...parent,
          store: this.store,
        }),
    );
    if ('refused' in outcome) return this.unexpected(what, outcome.refused);
    const wrong = await this.store.misread(outcome.value, point);
    if (wrong !== undefined) this.parts.report(`${what}: ${wrong}`);
    this.backups.push({ record: outcome.value, point });
    if (this.backups.length > backupsMax) this.backups.shift();
  }

  private async restore(): Promise<void> {
    const backup = this.one(this.backups);
    if (backup === undefined || this.parts.volumes.length >= volumesMax) return;
    const { record, point } = backup;
    const { volumes, controllers } = this.parts;
    // A backup has no settings of its volume.
    const created = this.known({ content: new Content(0), retentionS: 0 });
    const { id, number } = created;
    const what = `restore ${record.id} as volume ${number}`;
    const outcome = await controllers.operate(what, { id, home: created.home }, (service) =>
      service.restore({ id, name: `v${number}`, project, record, store: this.store }),
    );
    if ('refused' in outcome) return this.unexpected(what, outcome.refused);
    created.become(point);
    volumes.push(created);
  }

  /**
   * Overlapping readers, some of which leave early, so that their fetches complete after another
   * has opened the snapshot. The last one to leave releases the cache IDs.
   */
  private async visit(volume: VolumeModel): Promise<void> {
    const { visits, time, random, gateways } = this.parts;
    const gateway = this.one(gateways) ?? volume.home;
    const visitors = [...volume.points.values()].map(async (point) => {
      for (let visit = 0; visit < visitsMax; visit++) {
        await time.sleep(random.unit() * togetherMs);
        await visits.some({ volume, point, gateway });
      }
    });
    await Promise.all(visitors);
  }

  private async clone(volume: VolumeModel): Promise<void> {
    const { volumes, controllers } = this.parts;
    if (volumes.length >= volumesMax) return await this.delete(volume);
    const point = this.one([undefined, ...volume.points.values()]);
    const end = volume.beginPoint();
    const created = this.known({ content: new Content(0), home: volume.home });
    const { id, number, retentionS } = created;
    const from = { volume: volume.id, ...(point === undefined ? {} : { snapshot: point.id }) };
    const what = `clone ${number} of volume ${volume.number} ${point?.id ?? 'as it is'}`;
    const at = { id, home: volume.home, stays: point === undefined };
    const outcome = await controllers.operate(what, at, (service) =>
      service.create({ id, name: `v${number}`, project, retentionS, from }),
    );
    const now = end();
    if ('refused' in outcome) return this.unexpected(what, outcome.refused);
    created.become(point ?? { id, ...now });
    if (outcome.tries > 1) {
      // Data that a failed attempt left unprotected is lost only when the source is deleted. The
      // backup reads it before a guest can cache or overwrite it.
      await this.delete(volume);
      await this.backup(created);
    }
    volumes.push(created);
  }

  private async revert(volume: VolumeModel): Promise<void> {
    const point = this.one([...volume.points.values()]);
    if (point === undefined) return;
    await this.apart(volume, async () => {
      const id = `r${++this.numbers}`;
      const what = `revert volume ${volume.number} to ${point.id}`;
      const at = { id: volume.id, home: volume.home, stays: true };
      const outcome = await this.parts.controllers.operate(what, at, (volumes) =>
        volumes.revert(volume.id, { snapshot: point.id }, id),
      );
      if ('value' in outcome) volume.become(point);
      else if (outcome.refused.code !== 'volume-in-use') this.unexpected(what, outcome.refused);
    });
  }

  /** Replaces the content by a clone of a snapshot. A third of the swaps are undone. */
  private async replace(volume: VolumeModel): Promise<void> {
    const { random, controllers, moments } = this.parts;
    const points = [...volume.points.values()];
    const point = this.one(points);
    if (point === undefined) return;
    const { id, number, retentionS, home, sectors } = volume;
    const replace = { id: randomUuid(random), snapshots: points.map((one) => one.id) };
    const keep = random.below(3) === 0 ? 'old' : 'new';
    await this.apart(volume, async () => {
      volume.points.clear();
      const what = `replace volume ${number} by ${point.id}`;
      const made = await controllers.operate(what, { id, home }, (service) =>
        service.create({
          id,
          name: `v${number}`,
          project,
          retentionS,
          replace,
          sizeBytes: sectors * sectorBytes,
          from: { volume: id, snapshot: point.id },
        }),
      );
      if ('refused' in made) return this.unexpected(what, made.refused);
      const settled = await controllers.operate(`${what}: keep ${keep}`, { id, home }, (service) =>
        service.settleReplacement(id, replace.id, keep),
      );
      if ('refused' in settled) return this.unexpected(what, settled.refused);
      if (keep === 'old') for (const one of points) volume.points.set(one.id, one);
      else {
        volume.become(point);
        volume.madeAt = moments.next();
      }
    });
  }

  /** Runs while no guest is attached. */
  private async apart(volume: VolumeModel, run: () => Promise<void>): Promise<void> {
    volume.isOpen = false;
    await this.parts.leave(volume);
    await run();
    volume.isOpen = true;
  }

  /** Its clients are disconnected, so that they see the new size. */
  private async extend(volume: VolumeModel): Promise<void> {
    const sectors = volume.sectors + 8 * (1 + this.parts.random.below(16));
    const what = `extend volume ${volume.number}`;
    const at = { id: volume.id, home: volume.home, stays: true };
    const outcome = await this.parts.controllers.operate(what, at, async (volumes) => {
      await volumes.extend(volume.id, sectors * sectorBytes);
      await volumes.reconnect(volume.id);
    });
    if ('refused' in outcome) return this.unexpected(what, outcome.refused);
    volume.content.grow(sectors);
  }

  /** Sometimes also disconnects the guests, whose resent requests overtake the throttled ones. */
  private async limit(volume: VolumeModel): Promise<void> {
    const { random, controllers } = this.parts;
    const qos =
      random.below(3) === 0 ? {} : { writeBytesPerS: 4096 * 2 ** random.below(6), burstS: 1 };
    const what = `limit volume ${volume.number} to ${qos.writeBytesPerS}`;
    const at = { id: volume.id, home: volume.home, stays: true };
    await controllers.operate(what, at, (volumes) => volumes.change(volume.id, { qos }));
    if (random.below(2) === 0) this.cut(volume);
  }

  private async deleteSnapshot(volume: VolumeModel): Promise<void> {
    const point = this.one([...volume.points.values()]);
    if (point === undefined) return;
    volume.points.delete(point.id);
    const what = `delete snapshot ${point.id} of volume ${volume.number}`;
    await this.parts.controllers.operate(what, { id: volume.id, home: volume.home }, (volumes) =>
      volumes.deleteSnapshot(volume.id, point.id),
    );
  }

  private async delete(volume: VolumeModel): Promise<void> {
    const { volumes, controllers } = this.parts;
    await this.apart(volume, async () => {
      // It stays listed until here, so that a power loss also ends its remaining guests.
      volumes.splice(volumes.indexOf(volume), 1);
      const what = `delete volume ${volume.number}`;
      const at = { id: volume.id, home: volume.home };
      const outcome = await controllers.operate(what, at, (service) =>
        service.delete(volume.id, { force: true, cascade: true }),
      );
      // Only an earlier try may have deleted it.
      if ('refused' in outcome && (outcome.refused.kind !== 'missing' || outcome.tries === 1))
        this.unexpected(what, outcome.refused);
    });
  }

  /** Moves its guests to a random gateway. */
  private async move(volume: VolumeModel): Promise<void> {
    await this.apart(volume, async () => {
      volume.home = this.one(this.parts.gateways) ?? volume.home;
      this.parts.note(`volume ${volume.number} moves to ${volume.home.name}`);
    });
  }

  private async vanish(volume: VolumeModel): Promise<void> {
    this.parts.note(`guests of volume ${volume.number} vanish`);
    for (const guest of volume.guests) guest.vanish();
  }

  private cut(volume: VolumeModel): void {
    this.parts.note(`guests of volume ${volume.number} are cut off`);
    for (const guest of volume.guests)
      if (this.parts.random.below(2) === 0) guest.cut();
      else guest.abandon();
  }
}

/** The model was reset during the snapshot, so its content is unknown. */
function lost({ content }: VolumeModel): { readonly content: Content } {
  return { content: content.unknown() };
}
