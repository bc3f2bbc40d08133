/**
 * Three KVM hosts between which one guest moves. Two take its volume, as the libvirt hook does, and
 * the third has a plain export. A host that is cut off returns with its old guest still running.
 */
import type { VolumesOfGateway } from '#block-gateway';
import { isFailure } from '#common';
import { MemoryBackups } from '../../../block-gateway/testing/memory-backups.ts';
import { exportAttachments } from '../../../block-gateway/volumes/attachments.ts';
import type { BackupRecord } from '../../../block-gateway/volumes/backups/backup-types.ts';
import { NbdDisk } from '../volumes/nbd-client.ts';
import { sectorBytes, stamped, stampsIn } from '../volumes/stamps.ts';
import type { Cloud } from './cloud.ts';
import { nbdSockets } from './mesh.ts';

const hosts = ['hook1', 'hook2', 'plain'] as const;
type Host = (typeof hosts)[number];

interface Guest {
  readonly host: Host;
  readonly generation: number | undefined;
  readonly disk: NbdDisk;
  isCutOff: boolean;
  isStopped: boolean;
  /** A successor has written, or the volume has gone back. No later write may succeed. */
  isFormer: boolean;
  work?: Promise<void>;
}

export class Hosts {
  answers = 0;
  /** Errors of guests that had the right to write. */
  errors = 0;
  private readonly cloud: Cloud;
  private readonly guests = new Map<Host, Guest>();
  private readonly store = new MemoryBackups();
  private volume = '';
  private current: Guest | undefined;
  private backup: BackupRecord | undefined;
  private stamp = 0;

  constructor(cloud: Cloud) {
    this.cloud = cloud;
  }

  async create(): Promise<void> {
    this.volume = await this.cloud.newVolume(this.cloud.newModel(1));
    await this.start(this.cloud.some(hosts));
  }

  /** Ends with a guest that has written, so a host that is wrongly refused never ends it. */
  async step(): Promise<void> {
    const { cloud, current: guest } = this;
    if (guest === undefined) return;
    const kind = cloud.some([
      'stop',
      'stop',
      'crash',
      'cut off',
      'cut off',
      'migrate',
      'restore',
    ] as const);
    const other = cloud.some(hosts.filter((one) => one !== guest.host));
    cloud.note(`the guest on ${guest.host}: ${kind}`);
    if (kind === 'migrate' && guest.host !== 'plain' && other !== 'plain')
      return await this.migrate(guest, other);
    if (kind === 'restore' && this.backup === undefined) return await this.backUp();
    this.errors += guest.disk.errors;
    if (kind === 'cut off') this.cutOff(guest);
    else if (kind === 'crash') this.kill(guest);
    else if (kind === 'restore') await this.restore();
    else await this.stop(guest).then(() => this.leaveUnused());
    await (kind === 'cut off' ? this.start(other, guest.host) : this.start(cloud.some(hosts)));
  }

  private async start(host: Host, failed?: Host): Promise<void> {
    const guest = await this.connect(host, async (volumes, request) => {
      if (host !== 'plain')
        return await volumes.take({ ...request, force: failed !== undefined || 'idle' });
      if (failed !== undefined) await volumes.detach(this.volume, failed);
      return undefined;
    });
    await this.run(guest);
  }

  private async migrate(source: Guest, host: Host): Promise<void> {
    const target = await this.connect(host, (volumes, request) =>
      volumes.take({ ...request, beside: source.host }),
    );
    await target.disk.ready;
    this.errors += source.disk.errors;
    await this.stop(source);
    await this.run(target);
  }

  /** A host reboots before it starts the guest again. */
  private async connect(
    host: Host,
    ask: (
      volumes: VolumesOfGateway,
      request: { volume: string; attachment: string },
    ) => Promise<number | undefined>,
  ): Promise<Guest> {
    const { cloud, volume } = this;
    const { time, random, report } = cloud;
    const old = this.guests.get(host);
    if (old !== undefined) this.kill(old);
    await cloud.until((volumes) => volumes.attach({ volume, id: host }));
    const generation = await cloud.until((volumes) => ask(volumes, { volume, attachment: host }));
    if (host === 'plain') await this.releaseUntilFree();
    const { exportName } = await cloud.until((volumes) => volumes.credentials(volume, host));
    const state = { host, generation, isCutOff: false, isStopped: false, isFormer: false };
    const disk = new NbdDisk({
      ...{ time, random, exportName, report },
      connect: (party) =>
        state.isCutOff ? undefined : cloud.some(cloud.gateways).connect(party, nbdSockets.external),
    });
    const guest = Object.assign(state, { disk });
    this.guests.set(host, guest);
    return guest;
  }

  /** The command reports a client that is still connected, and the operator repeats it. */
  private async releaseUntilFree(): Promise<void> {
    const { cloud, volume } = this;
    for (;;) {
      const { holders, fenced } = await cloud.until((volumes) => volumes.holding(volume));
      if (fenced.length === 0 && holders.every((one) => one.attachment === 'plain')) return;
      await cloud.until((volumes) => volumes.releaseWriters(volume));
      await cloud.time.sleep(1000);
    }
  }

  private async run(guest: Guest): Promise<void> {
    const { time, random } = this.cloud;
    await this.writeAndCheck(guest);
    for (const other of this.guests.values()) other.isFormer ||= other !== guest;
    this.current = guest;
    guest.work = (async () => {
      while (!guest.isStopped) {
        await this.writeAndCheck(guest);
        await time.sleep(random.unit() ** 3 * 20_000);
      }
    })();
  }

  private async writeAndCheck(guest: Guest): Promise<void> {
    const { time, report } = this.cloud;
    const { disk, host, isFormer } = guest;
    const stamp = ++this.stamp;
    const watch = (ms: number) =>
      time.after(ms, () => {
        disk.cut();
        if (!guest.isStopped) timer = watch(guest.isFormer ? 2000 : 2 * ms);
      });
    let timer = watch(8000);
    await disk.write(0, stamped(stamp, 0, 1));
    if (isFormer) report(`a former holder on ${host} has written`);
    const [seen] = stampsIn(await disk.read(0, sectorBytes), 0);
    timer.cancel();
    this.answers++;
    if (seen !== stamp && (guest === this.current || guest.work === undefined))
      report(`the guest on ${host} wrote ${stamp}, and then read ${seen}`);
  }

  private async stop(guest: Guest): Promise<void> {
    guest.isStopped = true;
    await guest.work;
    guest.disk.leave();
    const { host, generation } = guest;
    if (generation !== undefined)
      await this.cloud.until((volumes) => volumes.giveBack(this.volume, host, generation));
  }

  private kill(guest: Guest): void {
    guest.isStopped = true;
    guest.disk.vanish();
  }

  private cutOff(guest: Guest): void {
    const { time, random } = this.cloud;
    guest.isCutOff = true;
    if (random.below(2) === 0) guest.disk.abandon(true);
    time.after(random.unit() ** 2 * 60_000, () => {
      guest.isCutOff = false;
    });
    this.current = undefined;
  }

  private async backUp(): Promise<void> {
    const { cloud, volume, store } = this;
    const id = `b${++this.stamp}`;
    const made = await cloud.attempt(async (volumes) => {
      await volumes.snapshot(volume, { id });
      const attachments = await exportAttachments(volumes.options.tables, volume);
      const whole = { snapshots: [], attachments };
      return await volumes.backup({ id, volume, snapshot: id, store, prefix: `v/${id}`, whole });
    });
    this.backup = made?.result;
  }

  /** The volume is lost and restored under its running guests. */
  private async restore(): Promise<void> {
    const { cloud, volume: id, store, backup: record } = this;
    if (record === undefined) return;
    this.current = undefined;
    this.backup = undefined;
    await cloud.until(async (volumes) => {
      await volumes.delete(id, { force: true, cascade: true }).catch((error: unknown) => {
        if (!isFailure(error, 'missing')) throw error;
      });
      await volumes.restore({ id, name: 'v', project: 'p', record, store, isOriginal: true });
    });
    for (const guest of this.guests.values()) guest.isFormer = true;
    await this.leaveUnused();
  }

  /** Only its fence then stops a former holder. */
  private leaveUnused(): Promise<void> {
    return this.cloud.time.sleep(this.cloud.random.unit() * 20_000);
  }
}
