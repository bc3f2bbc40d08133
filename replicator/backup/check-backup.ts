/**
 * Checks a backup. Every file that the backup names must be listed with its length, and bear no
 * mark. The files of one slice of the target are read, and marked if they are damaged.
 */
import { hash } from 'node:crypto';
import { type Failure, readAhead } from '#common';
import { backupStep } from './backup-step.ts';
import type { CloudParts } from './cloud-parts.ts';
import type { BackedUpVolume } from './cloud-volumes.ts';
import { markDamage } from './marks.ts';
import { readPacked } from './repository/bodies.ts';
import type { Listing } from './repository/data-files.ts';
import { readManifest } from './repository/manifests.ts';
import { type NamedFile, namedFiles } from './repository/named-files.ts';
import { damaged, isDamage, type Repository, unlessDamaged } from './repository/repository.ts';
import { type Access, addFinding, noFindings, type Proof } from './schemas.ts';

export interface Checking extends CloudParts {
  readonly access: Access;
  readonly repository: Repository;
  readonly signal: AbortSignal;
  readonly listing: Listing;
  readonly marks: ReadonlySet<string>;
  /** Each file has a fixed place between 0 and 1, by the hash of its name. */
  readonly slice: { readonly from: number; readonly to: number };
  /** For backups up to this ID, only the manifests of the volumes are checked. */
  readonly settled?: string;
  /** Receives the counts. */
  readonly proof: Proof;
}

/** The minimum number of bytes to read after a backup, and for a sample. */
export const sampleBytes = 16 * 2 ** 20;
const inFlightMax = 8;
/**
 * Files that are not read do not count as in flight individually, but this many of them count as
 * one file.
 */
const skippedMax = 256;

export class BackupCheck {
  readonly id: string;
  readonly damage = noFindings();
  /** The damaged files, and the causes that hid parts of the backup. */
  readonly bad = new Set<string>();
  readonly volumes = new Map<string, BackedUpVolume>();
  private hasHiddenParts = false;
  private readonly checking: Checking;

  constructor(checking: Checking, id: string) {
    this.checking = checking;
    this.id = id;
  }

  run(files = this.files()): AsyncGenerator<undefined, void> {
    return readAhead(this.dueFiles(files), { inFlightMax }, async (file) => {
      if (file !== undefined) await this.read(file);
      return undefined;
    });
  }

  private async *dueFiles(files: AsyncIterable<NamedFile>) {
    const { listing, slice, marks } = this.checking;
    let count = 0;
    for await (const file of files) {
      const { path, what } = file;
      const place = hash('md5', path, 'buffer').readUInt32BE() / 2 ** 32;
      if (!listing.has(file)) this.note(what, damaged(path, 'is missing or cut short'), path);
      else if (place >= slice.from && place < slice.to) yield file;
      else if (marks.has(path)) this.note(what, damaged(path, 'is damaged'), path);
      if (++count % skippedMax === 0) yield undefined;
    }
  }

  /** Leaves out the files that the check of the backup's parent has covered. */
  async *files(earlier?: BackupCheck): AsyncGenerator<NamedFile, void> {
    const { repository, signal, volumes, settled = '' } = this.checking;
    const hide = (what: string) => (failure: Failure) => {
      this.hasHiddenParts = true;
      this.note(what, failure, failure.message);
    };
    const manifest = await unlessDamaged(readManifest(repository, this.id), hide('the manifest'));
    if (manifest === undefined) return;
    const parent = earlier?.id === manifest.parent && !earlier.hasHiddenParts ? earlier : undefined;
    const options = { parent: parent?.id, onDamage: hide('the index') };
    for await (const { files, entries } of namedFiles(repository, manifest, options)) {
      yield* files;
      for (const [key, { volume }] of entries) {
        if (volume === undefined) continue;
        this.volumes.set(key, volume);
        const [what, store] = [`volume ${volume.name}`, repository.volumeStore()];
        const known = this.id <= settled ? volume : parent?.volumes.get(key);
        const since = { earlier: known, onDamage: hide(what) };
        for await (const file of volumes.filesOf({ store, signal }, volume, since))
          yield { ...repository.volumeFile(file), what };
      }
    }
  }

  private async read({ path, what, bytes = 0, bodies = [] }: NamedFile): Promise<void> {
    const { repository, objects, access, proof } = this.checking;
    try {
      await backupStep(objects.internals.context.memoryBudget, bytes, async () => {
        const packed = await readPacked(repository, bodies);
        for (const one of packed.size > 0 ? packed.values() : [await repository.read(path)])
          if (isDamage(one)) throw one;
          else proof.readBytes += one.length;
      });
      proof.objects += bodies.filter(({ at }) => at !== undefined || path.endsWith('.0')).length;
    } catch (error) {
      if (!isDamage(error)) throw error;
      this.note(what, error, path);
      await markDamage(this.checking, access, error);
    }
  }

  private note(what: string, { message }: Failure, file: string): void {
    if (!this.bad.has(file)) addFinding(this.damage, `${what}: ${message}`);
    this.bad.add(file);
  }
}
