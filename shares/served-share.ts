/**
 * One share on the serving machine. Each has a job of its own, so that a volume that waits for the
 * cloud delays no other. A step:
 *   1. Takes the volume, unless the device still has its hold and the mount is usable.
 *   2. Mounts it, grows its file system, and runs its NFS server.
 *   3. Mounts one further snapshot.
 */
import * as fs from 'node:fs';
import { join } from 'node:path';
import { Failure, ifThere, messageOf, pollUntil, startJob, type WakeableJob } from '#common';
import type { PlannedShare } from '#common/share-plan';
import { NfsServer } from './nfs-server.ts';
import type { ShareParts } from './parts.ts';
import { ShareMount } from './share-mount.ts';
import { SnapshotMounts } from './snapshot-mounts.ts';

/** How long the former server may take to store its cached changes, if it is alive. */
const handOverMs = 5_000;
const releaseMs = 15_000;

export class ServedShare {
  readonly id: string;
  isMounted = false;
  /** The revision that its NFS server has, or that needs none. */
  revision: number | undefined;
  private readonly parts: ShareParts;
  private readonly state: string;
  private readonly folder: string;
  private readonly mount: ShareMount;
  private readonly snapshots: SnapshotMounts;
  private readonly changed: () => void;
  private wanted: { readonly share: PlannedShare; readonly address: string } | undefined;
  private nfs: NfsServer | undefined;
  private job: WakeableJob | undefined;
  private failure: string | undefined;
  private growth: { readonly to: string; readonly problem: string | undefined } | undefined;

  /** `changed` is called when `isMounted` has. */
  constructor(id: string, parts: ShareParts, changed: () => void) {
    this.id = id;
    this.parts = parts;
    this.changed = changed;
    this.state = join(parts.folder, 'state', id);
    this.folder = join(parts.folder, 'served', id);
    const foldersOf = (name: string) => ({
      state: join(this.state, name),
      folder: join(this.folder, name),
    });
    this.mount = new ShareMount(foldersOf('volume'), parts.clock);
    const { socketPath } = parts.volumes;
    this.snapshots = new SnapshotMounts({
      ...foldersOf('snapshots'),
      socketPath,
      clock: parts.clock,
    });
  }

  get problem(): string | undefined {
    const waits = this.mount.whyWaiting;
    return waits
      ? `its clients wait, because ${waits}`
      : (this.failure ?? this.growth?.problem ?? this.snapshots.problem);
  }

  serve(share: PlannedShare, address: string): void {
    const { clock, log, observers } = this.parts;
    const isNews = JSON.stringify(this.wanted) !== JSON.stringify({ share, address });
    this.wanted = { share, address };
    this.job ??= startJob(
      { name: 'share', step: () => this.tryStep(share.name) },
      { clock, log, observers, subject: share.name, restRatio: 0, idleMs: 1_000 },
    );
    if (isNews) this.job.wake();
  }

  flush(): Promise<void> {
    return this.mount.flush();
  }

  /** Idempotent. It gives up the cached changes if the cloud does not take them in time. */
  async release(): Promise<void> {
    const { clock, volumes, log } = this.parts;
    const deadline = clock.after(releaseMs, () => {
      this.mount.disconnect();
      this.snapshots.disconnect();
    });
    try {
      await this.job?.stop();
      await this.unmount();
    } finally {
      deadline.cancel();
    }
    // The next server takes the volume in any case.
    await volumes.giveBack(this.id).catch((err: unknown) => {
      log.warn({ err, volume: this.id }, "a share's volume was not released");
    });
    // Never recursively, which could enter a mount.
    for (const path of ['volume', 'snapshots', ''])
      ifThere(() => fs.rmdirSync(join(this.folder, path)));
    fs.rmSync(this.state, { recursive: true, force: true });
  }

  private async tryStep(name: string): Promise<'busy' | 'idle'> {
    try {
      const hasMore = await this.step();
      this.failure = undefined;
      return hasMore ? 'busy' : 'idle';
    } catch (err) {
      if (this.failure !== messageOf(err))
        this.parts.log.warn({ err, share: name }, 'a share cannot be served');
      this.failure = messageOf(err);
      this.revision = undefined;
      return 'idle';
    }
  }

  private async step(): Promise<boolean> {
    if (this.wanted === undefined) return false;
    const { share, address } = this.wanted;
    const hasNfs = share.networks.length > 0;
    const { isAttached, hasFailed } = this.mount;
    if (hasFailed)
      this.parts.log.warn(
        { share: share.name },
        "a share's file system has failed, and is checked",
      );
    // A step that finds no change must not read the mount table, which grows with the shares.
    const isUnfit = this.revision !== share.revision && this.mount.isUnfit(hasNfs);
    if (!isAttached || hasFailed || isUnfit) await this.take();
    if (!this.isMounted) {
      for (const path of [this.folder, join(this.folder, 'snapshots')]) {
        fs.mkdirSync(path, { recursive: true });
        fs.chmodSync(path, 0o755);
      }
      await this.mount.mount(hasNfs);
      this.isMounted = true;
      this.changed();
    }
    const to = `${share.sizeGib} ${share.revision}`;
    if (this.growth?.to !== to) this.growth = { to, problem: await this.mount.grow(share.sizeGib) };
    this.nfs ??= new NfsServer(share.name, join(this.state, 'nfs'), this.parts);
    if (hasNfs && (await this.parts.identity.isProjectOpen(share.projectId)))
      await this.nfs.ensure({
        ...share,
        address: { host: address, port: this.parts.settings.nfsPort + share.slot },
        folder: this.folder,
        snapshots: this.snapshots.mounted,
      });
    else await this.nfs.stop();
    this.revision = share.revision;
    return await this.snapshots.follow(share);
  }

  private async take(): Promise<void> {
    const { volumes, clock } = this.parts;
    await this.unmount();
    const polling = { clock, everyMs: 200, limitMs: handOverMs };
    await pollUntil(polling, async () => !(await volumes.isHeldElsewhere(this.id)));
    // The address may have moved on, and its holder must keep the volume.
    if ((await this.parts.findPlace()) === undefined)
      throw new Failure('busy', 'address-not-held', 'this machine has lost the shared address');
    await this.mount.attach(await volumes.take(this.id));
  }

  private async unmount(): Promise<void> {
    if (this.isMounted) this.changed();
    this.isMounted = false;
    this.growth = undefined;
    this.revision = undefined;
    await this.nfs?.stop();
    await Promise.all([this.mount.release(), this.snapshots.release()]);
  }
}
