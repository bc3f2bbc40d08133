/** Version operations for S3 replication: list, record a status, and copy under the same ID. */

import { layoutFor } from '../blobs/blob-layout.ts';
import { borrowedField } from '../blobs/blob-shares.ts';
import { checkHandoffsIfNeeded } from '../check-handoffs.ts';
import type { Container } from '../containers/container-service.ts';
import { withCurrentContainer } from '../containers/current-container.ts';
import type { ObjectContext } from '../context.ts';
import type { Fields } from '../fields.ts';
import { rewriteBlobs } from '../move-object.ts';
import type { ObjectInfo, ObjectRef } from '../object-service.ts';
import { stampRevision } from '../regions/stamps/local-writes.ts';
import type { BodyBlob } from '../rows/object-row.ts';
import { objectRef } from '../rows/tables.ts';
import { isOrder } from '../rows/version-block.ts';
import { supersedeCompletions } from '../supersede-completions.ts';
import { changeVersions } from '../versions/change-versions.ts';
import { readVersions, type VersionedRef, versionMissing } from '../versions/find-version.ts';
import { insertVersion, reviseVersion } from '../versions/insert-version.ts';
import type { NameVersions } from '../versions/name-versions.ts';
import { findReplica } from '../versions/put-replica.ts';
import { lockModeField } from '../versions/version-lock.ts';
import type { VersionRow } from '../versions/version-rows.ts';

export interface ListedVersion {
  /** The fields as stored: encrypted metadata is not decrypted. */
  readonly info: ObjectInfo;
  readonly isDeleteMarker: boolean;
  /** The ID of a copy: the version's own ID, unless that is `null`. */
  readonly order: string;
}

export interface CopyVersion {
  readonly source: VersionedRef;
  /** The target must be versioned. */
  readonly target: Container;
  /** Computes the copy's system fields. `present` is an earlier copy, if any. */
  readonly system: (present: ObjectInfo | undefined) => Fields;
}

export class VersionCopies {
  private readonly context: ObjectContext;

  constructor(context: ObjectContext) {
    this.context = context;
  }

  /** Lists the versions, newest first. */
  async *list(ref: ObjectRef): AsyncIterable<ListedVersion> {
    for await (const { info, version } of (await readVersions(this.context, ref, false)).all())
      if (version.kind !== 'absence')
        yield { info, order: version.order, isDeleteMarker: version.kind === 'marker' };
  }

  async find(ref: VersionedRef): Promise<Omit<ListedVersion, 'order'> | undefined> {
    const found = await (await readVersions(this.context, ref, false)).find(ref.versionId);
    return found && { info: found.info, isDeleteMarker: found.version.kind === 'marker' };
  }

  /** Fails while handoff devices may have a newer write that was made without versioning. */
  checkHandoffs(ref: ObjectRef): Promise<void> {
    return checkHandoffsIfNeeded(this.context, ref);
  }

  /** Adopts or supersedes the unacknowledged writes of the name, so that none appears later. */
  settle({ container, name }: ObjectRef): Promise<void> {
    return supersedeCompletions(this.context, objectRef(container, name), container);
  }

  /** Adds system fields to a version or a delete marker, if it still exists. */
  async annotate(ref: VersionedRef, fields: Fields): Promise<void> {
    await this.checkHandoffs(ref);
    await this.change(ref, async (versions, top) => {
      const existing = await versions.find(ref.versionId);
      if (existing === undefined) return { answer: undefined };
      const info = { ...existing.info, system: { ...existing.info.system, ...fields } };
      return { answer: undefined, change: { ...reviseVersion(top, existing, info), frees: true } };
    });
  }

  /** Keeps the ID, time, ETag and encryption. A repetition only changes system fields. */
  async copy({ source, target, system }: CopyVersion): Promise<void> {
    const { context } = this;
    const original = await (await readVersions(context, source, true)).find(source.versionId);
    if (original === undefined) throw versionMissing(source);
    const ref = { container: target, name: source.name };
    await this.checkHandoffs(ref);
    const copied = await findCopy(await readVersions(context, ref, false), original);
    const systemOf = (present?: ObjectInfo): Fields => {
      const { [borrowedField]: _, ...own } = system(present);
      const claim = present?.system[borrowedField];
      return claim === undefined ? own : { ...own, [borrowedField]: claim };
    };
    const fields = systemOf();
    const version = { order: original.version.order, isNull: false, kind: original.version.kind };
    const write = (blobs?: readonly BodyBlob[]) =>
      this.change(ref, async (versions, top) => {
        const present = await findCopy(versions, original);
        if (present !== undefined) {
          const after = { ...present.info, system: systemOf(present.info) };
          const info = stampRevision(context, versions.ref.container, {
            before: present.info,
            after,
            isCurrent: present.version.order === top?.version.order,
          });
          // The source may have made its governance retention a compliance retention.
          const override = info.system[lockModeField] === 'COMPLIANCE' ? 'governance' : undefined;
          return { answer: undefined, change: { ...reviseVersion(top, present, info), override } };
        }
        if (blobs === undefined) return { answer: undefined };
        const add = {
          info: { ...original.info, system: fields },
          blobs,
          version,
          body: original.body,
        };
        const change = await insertVersion(versions, top, { add });
        return change && { answer: undefined, change };
      });
    if (copied !== undefined) return await write();
    const release = context.garbage.hold(original.blobs);
    const layout = layoutFor(context, target, fields);
    await rewriteBlobs(context, original.blobs, layout, write).finally(release);
  }

  private change(
    ref: ObjectRef,
    decide: Parameters<typeof changeVersions<void>>[2],
  ): Promise<void> {
    const { context } = this;
    return withCurrentContainer(context, ref, ({ container }) =>
      context.cache.writing(container, () =>
        changeVersions(context, { ...ref, container }, decide),
      ),
    );
  }
}

/** A restore from a backup keeps the ID, but may give either side another order. */
async function findCopy(
  versions: NameVersions,
  { version: { order, foreignId = order }, info }: VersionRow,
): Promise<VersionRow | undefined> {
  const copy = await findReplica(versions, order);
  if (copy !== undefined || foreignId === order || !isOrder(foreignId)) return copy;
  const found = await findReplica(versions, foreignId);
  return found?.info.etag === info.etag ? found : undefined;
}
