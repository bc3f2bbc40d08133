/** An NBD client that reconnects like QEMU, seldom flushes, and verifies every read. */
import type { Random, Timer, VirtualClock } from '#common';
import type { Moments } from '../volumes/content.ts';
import { MultiConnDisk } from '../volumes/multi-conn-disk.ts';
import type { NbdDiskParts } from '../volumes/nbd-client.ts';
import { sectorBytes, stamped, stampsIn } from '../volumes/stamps.ts';
import type { VolumeModel } from '../volumes/volume-model.ts';

export const clientSectors = 64;
const thinkMs = 400;

export interface ClientParts extends Pick<NbdDiskParts, 'connect' | 'exportName' | 'report'> {
  readonly time: VirtualClock;
  readonly random: Random;
  readonly moments: Moments;
  readonly model: VolumeModel;
  /** The first of its `clientSectors` sectors. */
  readonly first: number;
  /** It reconnects after this time without a reply, as with TCP keepalive. */
  readonly timeoutMs?: number;
  /** A writer notices a fenced gateway at its next write. Only the lease protects a reader. */
  readonly onlyReads?: boolean;
  readonly connections?: number;
  /** The gateways offer multi-conn. */
  readonly isMultiConn?: boolean;
  /** Before one request in this many, a connection's path breaks and delays what is sent. */
  readonly abandonsEvery?: number | undefined;
}

export class Client {
  readonly disk: MultiConnDisk;
  answers = 0;
  private readonly parts: ClientParts;
  private working: Promise<void> | undefined;
  private isStopped = false;

  constructor(parts: ClientParts) {
    this.parts = parts;
    this.disk = new MultiConnDisk(parts, parts.connections ?? 1);
  }

  start(): this {
    this.isStopped = false;
    this.working = this.work();
    return this;
  }

  /** Resolves when its current request has completed. */
  async stop(): Promise<void> {
    this.isStopped = true;
    await this.working;
  }

  /** After a crash, reads which of its predecessor's unflushed writes have survived. */
  async boot(): Promise<void> {
    const { model, moments, report } = this.parts;
    const asked = moments.next();
    const seen = await this.readAll();
    await this.disk.any.flush();
    const wrong = model.settle(seen, asked);
    if (wrong !== undefined) report(`at boot: ${wrong}`);
    this.start();
  }

  private async work(): Promise<void> {
    const { time, random, timeoutMs } = this.parts;
    for (await time.sleep(thinkMs); !this.isStopped; await time.sleep(random.unit() * thinkMs)) {
      const watch = (ms: number): Timer =>
        time.after(ms, () => {
          this.disk.cut();
          timer = watch(2 * ms);
        });
      let timer: Timer | undefined = timeoutMs === undefined ? undefined : watch(timeoutMs);
      await this.request();
      timer?.cancel();
      this.answers++;
    }
  }

  private async request(): Promise<void> {
    const { random, model, moments, first, report } = this.parts;
    const { abandonsEvery, isMultiConn = false } = this.parts;
    if (abandonsEvery !== undefined && random.below(abandonsEvery) === 0)
      this.disk.any.abandon(!isMultiConn);
    const from = moments.next();
    const kind = this.parts.onlyReads === true ? 1 : random.below(20);
    if (kind === 0) {
      await this.disk.any.flush();
      model.flushed(from);
    } else if (kind < 9) {
      const wrong = model.content.misread(first, await this.readAll(), {
        from,
        until: moments.next(),
      });
      if (wrong !== undefined) report(`read at ${from}: ${wrong}`);
    } else await this.write(kind === 9 ? 0 : model.nextStamp());
  }

  private async readAll(): Promise<(number | undefined)[]> {
    const { first } = this.parts;
    return stampsIn(
      await this.disk.any.read(first * sectorBytes, clientSectors * sectorBytes),
      first,
    );
  }

  private async write(stamp: number): Promise<void> {
    const { random, model, moments } = this.parts;
    const count = 1 + random.below(4);
    const first = this.parts.first + random.below(clientSectors - count + 1);
    const unlock = model.lock({ first, count });
    if (unlock === undefined) return;
    const write = model.begin({ first, count }, stamp);
    if (stamp === 0) await this.disk.any.zero(first * sectorBytes, count * sectorBytes, 'zeroes');
    else await this.disk.any.write(first * sectorBytes, stamped(stamp, first, count));
    write.answered = moments.next();
    unlock();
  }
}
