/** The snapshots of a share, each mounted read-only under its time, as Samba expects them. */
import * as fs from 'node:fs';
import { join } from 'node:path';
import { type Clock, ifThere, messageOf } from '#common';
import { mountedDevice } from '#common/mounts/file-system';
import type { PlannedShare, PlannedSnapshot } from '#common/share-plan';
import { NbdFile } from '#common/system/nbd-file';
import { runScript, runTool } from '#common/system/tools';

interface SnapshotParts {
  /** For the daemons of the mounts. */
  readonly state: string;
  readonly folder: string;
  readonly socketPath: string;
  readonly clock: Clock;
}

const retryMs = 60_000;

/**
 * The journal is replayed into the overlay. Ganesha tells file systems apart by their UUID. A
 * snapshot from before the formatting has nothing to show.
 */
const mount = `type=$(blkid --probe --output=value --match-tag=TYPE "$file") || [ $? = 2 ]
  [ "$type" = ext4 ] || exit 0
  e2fsck -p -E journal_only "$file" >&2 || [ $? = 1 ]
  tune2fs -O metadata_csum_seed "$file" >&2
  tune2fs -U "$id" "$file" >&2
  install -d -m 755 "$folder"
  mount -t ext4 -o loop,ro,nodev,nosuid,noexec,nosymfollow "$file" "$folder"`;

const nameOf = ({ createdUs }: PlannedSnapshot): string =>
  `@GMT-${new Date(createdUs / 1000).toISOString().slice(0, 19).replace(/[-:]/g, '.').replace('T', '-')}`;

export class SnapshotMounts {
  private readonly parts: SnapshotParts;
  /** The snapshot that each name shows, or failed to. */
  private readonly known = new Map<string, string>();
  private readonly failed = new Map<string, { readonly why: string; readonly atMs: number }>();

  constructor(parts: SnapshotParts) {
    this.parts = parts;
  }

  get mounted(): string[] {
    const names = this.known.keys();
    return names.filter((name) => fs.existsSync(join(this.parts.state, name, 'mounted'))).toArray();
  }

  get problem(): string | undefined {
    const [[name, failure] = []] = this.failed;
    return failure && `its snapshot ${this.known.get(name ?? '')} is not shown: ${failure.why}`;
  }

  /** Mounts at most one, the newest that is missing. Returns whether it did. */
  async follow({ id: volume, snapshots }: PlannedShare): Promise<boolean> {
    const { clock, socketPath } = this.parts;
    const byAge = snapshots.toSorted((one, other) => one.createdUs - other.createdUs);
    const wanted = new Map(byAge.map((one) => [nameOf(one), one.id]));
    for (const name of this.present()) {
      const failedMs = this.failed.get(name)?.atMs;
      const isBroken =
        failedMs === undefined
          ? !this.fileOf(name).isOpen
          : clock.monotonicMs() > failedMs + retryMs;
      if (isBroken || !wanted.has(name) || wanted.get(name) !== this.known.get(name))
        await this.unmount(name);
    }
    const [name, id] = [...wanted].findLast(([one]) => !this.known.has(one)) ?? [];
    if (name === undefined || id === undefined) return false;
    const file = this.fileOf(name);
    const folder = join(this.parts.folder, name);
    this.known.set(name, id);
    try {
      await file.open({ socketPath, exportName: `${volume}@${id}`, readOnly: true, overlay: true });
      await runScript(mount, { env: { file: file.path, id, folder } });
      if (mountedDevice(folder)) fs.writeFileSync(join(this.parts.state, name, 'mounted'), '');
    } catch (error) {
      this.failed.set(name, { why: messageOf(error), atMs: clock.monotonicMs() });
    }
    return true;
  }

  disconnect(): void {
    for (const name of this.present()) this.fileOf(name).disconnect();
  }

  async release(): Promise<void> {
    await Promise.all([...this.present()].map((name) => this.unmount(name)));
  }

  /** Also those that an earlier process has left. */
  private present(): Set<string> {
    const left = ifThere(() => fs.readdirSync(this.parts.state)) ?? [];
    return new Set([...this.known.keys(), ...left]);
  }

  private fileOf(name: string): NbdFile {
    return new NbdFile(join(this.parts.state, name), this.parts.clock);
  }

  private async unmount(name: string): Promise<void> {
    const folder = join(this.parts.folder, name);
    if (mountedDevice(folder)) await runTool(['umount', '--lazy', '--no-canonicalize', folder]);
    ifThere(() => fs.rmdirSync(folder));
    await this.fileOf(name).close();
    this.known.delete(name);
    this.failed.delete(name);
  }
}
