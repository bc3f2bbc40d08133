/** A bucket in MinIO's data folder as an import source. */
import { isFailure } from '#common';
import {
  containerLockField,
  type ImportSource,
  type SourceBucket,
  type SourceEntry,
  type SourceObject,
  type SourceRange,
  type SourceVersion,
  sourceFailure,
} from '#objects';
import { parseObjectLock, parseVersioning } from '../sources/s3-documents.ts';
import { definedFields, etagOf, pageMax } from '../sources/source-fields.ts';
import type { Drive, PossibleKey } from './drive.ts';
import { checkFormat, readBucketDocuments } from './folder-configuration.ts';
import { findObstacle, objectInfoOf } from './object-fields.ts';
import type { XlVersion } from './xl-meta.ts';

/** This version stands for a key whose `xl.meta` is damaged, so that only this key fails. */
const damagedVersion: XlVersion = { id: 'null', modifiedUs: 1 };

export class FolderSource implements ImportSource {
  readonly companions = [];
  private readonly drive: Drive;
  private readonly bucket: string;

  constructor(drive: Drive, bucket: string) {
    this.drive = drive;
    this.bucket = bucket;
  }

  async inspect(): Promise<SourceBucket | undefined> {
    if (!(await this.exists())) return undefined;
    const documents = await readBucketDocuments(this.drive, this.bucket);
    const parsed = <T>(text: string | undefined, parse: (body: Buffer) => T) =>
      text === undefined ? undefined : parse(Buffer.from(text));
    const lock = parsed(documents['object-lock'], parseObjectLock);
    return {
      versioning: parsed(documents.versioning, parseVersioning) ?? 'off',
      metadata: {},
      system: definedFields({ [containerLockField]: lock }),
    };
  }

  private async exists(): Promise<boolean> {
    await checkFormat(this.drive);
    return await this.drive.hasFolder(this.bucket);
  }

  async *list(range: SourceRange): AsyncIterable<readonly SourceEntry[]> {
    const { prefix, delimiter, marker } = range;
    let common: string | undefined;
    const skips = (key: string) => common !== undefined && key.startsWith(common);
    let [page, limit]: [SourceEntry[], number] = [[], Math.min(range.limit, pageMax)];
    for await (const found of this.drive.keys(this.bucket, { prefix, marker, skips })) {
      const [name, versions] = [found.key, await this.listKey(found, range.versions)];
      const cut = delimiter === '' ? -1 : name.indexOf(delimiter, prefix.length);
      if (cut < 0) for (const version of versions) page.push(version);
      else if (versions.length > 0) {
        common = name.slice(0, cut + delimiter.length);
        page.push({ prefix: common });
      }
      // The caller that asks for one key's versions stops at the next key.
      if (page.length < limit && (range.limit >= pageMax || versions.length === 0)) continue;
      yield page;
      [page, limit] = [[], pageMax];
    }
    // A folder that is not mounted must not look like an empty bucket.
    if (!(await this.exists()))
      throw sourceFailure(
        `${this.drive.root} no longer has the bucket ${this.bucket}. Restore it, or cancel the migration`,
      );
    yield page;
  }

  private async listKey(
    { key: name, versions }: PossibleKey,
    listsVersions: boolean,
  ): Promise<SourceVersion[]> {
    const all = await versions().catch((error: unknown) => {
      if (isFailure(error) && error.facts.isDamaged === true) return [damagedVersion];
      throw error;
    });
    const entries = all.map((version, at) => ({
      name,
      size: version.object?.size ?? 0,
      etag: etagOf(version.object?.fields.etag),
      contentType: version.object?.fields['content-type'] ?? 'application/octet-stream',
      modifiedUs: version.modifiedUs,
      versionId: listsVersions ? version.id : 'null',
      isLatest: at === 0,
      isDeleteMarker: version.object === undefined && version !== damagedVersion,
    }));
    return listsVersions ? entries : entries.filter((one) => one.isLatest && !one.isDeleteMarker);
  }

  async find(key: string, versionId?: string): Promise<SourceObject | undefined> {
    const { drive, bucket } = this;
    const version = (await drive.versions(bucket, key)).find(({ id }) => id === (versionId ?? id));
    const object = version?.object;
    if (version === undefined || object === undefined) return undefined;
    const obstacle = findObstacle(object);
    if (obstacle !== undefined)
      throw sourceFailure(
        `The object ${key} ${obstacle.what}, so only MinIO can read it. Copy it with a client, or delete it in Pileus`,
      );
    let info: SourceObject['info'];
    try {
      info = objectInfoOf(key, version, object);
    } catch (error) {
      throw drive.unreadable(`${bucket}/${key}/xl.meta`, error);
    }
    return {
      info,
      isEncrypted: false,
      hasMd5Etag: true,
      ...(info.kind === 'multipart' && {
        partSizes: async () => object.parts.map(({ size }) => size),
      }),
      read: (offset, length) => drive.read({ bucket, key, object }, offset, length),
      readVerified: () => drive.read({ bucket, key, object, verifies: true }, 0, object.size),
    };
  }
}
