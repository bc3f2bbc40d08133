/** Creates volumes: empty, from a stream, or as clones. */

import { Failure, randomHex } from '#common';
import type { SparseBytes } from '#common/system/sparse';
import type { VolumeHead } from '../engine/head/head.ts';
import { changeOwnHead, changeThisHead, findHead, missingVolume } from '../engine/head/head-row.ts';
import { raiseEpoch } from '../engine/head/raise-epoch.ts';
import { putCheckpoint, rawCheckpoint, rawContent } from '../engine/map/raw-checkpoint.ts';
import type { Volume } from '../engine/volume.ts';
import type { Attempts } from './attempts.ts';
import type { RestoreRequest } from './backups/backup-types.ts';
import { originalSettings, restoreInto, restoreOriginal } from './backups/restore.ts';
import { unwrapKey } from './backups/stored/backup-key.ts';
import { keyIdOf, readManifest } from './backups/stored/manifest.ts';
import type { VolumeCreatorParts } from './cloning.ts';
import { Cloning, type From } from './cloning.ts';
import { findCurrentHead } from './contents/content-row.ts';
import { fillVolume } from './fill.ts';
import { settleIndex } from './index-rows.ts';
import {
  badVolume,
  checkVolumeRequest,
  type NewContent,
  newHead,
  sectorAlignedSize,
} from './new-volume.ts';
import { checkReady, requireHead } from './points.ts';
import { readPoint } from './read-point.ts';
import type { StoredBytes } from './stored-bytes.ts';
import type { VolumesOptions } from './volumes-options.ts';

export class VolumeCreator {
  private readonly options: VolumesOptions;
  private readonly parts: VolumeCreatorParts;
  private readonly attempts: Attempts;
  private readonly cloning: Cloning;

  constructor(parts: VolumeCreatorParts) {
    this.options = parts.options;
    this.parts = parts;
    this.attempts = parts.attempts;
    this.cloning = new Cloning(parts);
  }

  async create(request: NewContent): Promise<VolumeHead> {
    checkVolumeRequest(request);
    const present = await this.attempts.findCompleted(request.id);
    if (present !== undefined) return present;
    const { from } = request;
    if (from !== undefined && 'volume' in from) return await this.createFrom(request, from);
    if (from !== undefined && 'bytes' in from) return await this.createOver(request, from.bytes);
    return await this.createOwn(request, from?.stream);
  }

  /**
   * Plain data is copied into an encrypted volume. So is an encrypted image into a plain volume,
   * which would otherwise depend on a key that another project can delete.
   */
  private async createFrom(request: NewContent, from: From): Promise<VolumeHead> {
    if ((from.snapshot ?? from.atMs) === undefined) await this.parts.flush(from.volume);
    const source = requireHead(
      await findCurrentHead(this.options.tables, from.volume),
      from.volume,
    );
    checkReady(source);
    const hasKey = request.encryption !== undefined;
    const isCopied = source.encryption === undefined ? hasKey : !hasKey && source.sealed === true;
    if (!isCopied) return await this.cloning.clone(request, source, from);
    const { snapshot, atMs } = from;
    const time = atMs === undefined ? undefined : { atMs };
    const { volume, release } = await this.parts.open(
      source,
      snapshot === undefined ? time : { snapshot },
    );
    try {
      const { sizeBytes } = volume;
      const read = () => readPoint(volume, { offset: 0, length: sizeBytes });
      return await this.createOver(request, { sizeBytes, hold: async () => undefined, read });
    } finally {
      await release();
    }
  }

  /**
   * Creates a volume over existing blobs. The head records this attempt's own hold before it is
   * taken, so a purge releases exactly that hold.
   */
  private async createOver(request: NewContent, bytes: StoredBytes): Promise<VolumeHead> {
    const { random } = this.options;
    const sizeBytes = sectorAlignedSize(request.sizeBytes ?? bytes.sizeBytes);
    if (bytes.sizeBytes > sizeBytes)
      throw badVolume('The source is larger than the volume. Request a larger size');
    const initial = await this.newHead(request, sizeBytes);
    // An encrypted volume has its own key, so the data must be rewritten.
    const sharing = initial.encryption === undefined && bytes.sizeBytes > 0;
    const hold = `${initial.id}-${randomHex(random, 8)}`;
    const head = await this.attempts.begin({
      ...initial,
      state: 'creating',
      ...(sharing ? { hold } : {}),
    });
    const shared = sharing ? await this.share(head, hold, bytes) : undefined;
    if (shared !== undefined) return shared;
    return await this.fill(head, async (volume) => {
      await fillVolume(volume, bytes.read());
    });
  }

  /** Undefined if the data must be copied. */
  private async share(
    head: VolumeHead,
    hold: string,
    bytes: StoredBytes,
  ): Promise<VolumeHead | undefined> {
    const { tables } = this.options;
    const { context } = this.parts.engine;
    try {
      const content = rawContent((await bytes.hold(hold)) ?? []);
      if (content === undefined || content.segments.length === 0) {
        await this.options.holds?.release(hold);
        await changeThisHead(tables, head, ({ hold: _released, ...rest }) => rest);
        return undefined;
      }
      const taken = await raiseEpoch(context, head.id, (present) => {
        checkSame(present, head);
        return present;
      });
      const encoded = rawCheckpoint(taken, content);
      const { checkpoint } = encoded;
      // The checkpoint is recorded before it is written, so that a purge finds its parts.
      await changeOwnHead(tables, taken, (present) => ({ ...present, checkpoint }));
      await putCheckpoint(context, head.id, encoded);
      return await this.attempts.finish(head);
    } catch (error) {
      await this.attempts.undo(head);
      throw error;
    }
  }

  /** Creates a volume that shares no data. */
  private async createOwn(
    request: NewContent,
    stream: SparseBytes | undefined,
  ): Promise<VolumeHead> {
    const sizeBytes = sectorAlignedSize(request.sizeBytes);
    const head = await this.attempts.begin(await this.newHead(request, sizeBytes));
    if (stream === undefined) return head;
    return await this.fill(head, async (volume) => {
      await fillVolume(volume, stream);
    });
  }

  private async newHead(request: NewContent, sizeBytes: number): Promise<VolumeHead> {
    const { random, clock } = this.options;
    const { keys } = this.parts.engine.context;
    const nowUs = this.attempts.nextUs();
    return await newHead({ request, sizeBytes, nowUs, clock, random, keys });
  }

  async restore(request: RestoreRequest & Pick<NewContent, 'contentOf'>): Promise<VolumeHead> {
    const { id, contentOf, name, project, record } = request;
    const present = await this.attempts.findCompleted(id);
    if (present !== undefined) return present;
    const { context } = this.parts.engine;
    const manifest = await readManifest(request, record.prefix);
    const sizeBytes = sectorAlignedSize(request.sizeBytes ?? manifest.sizeBytes);
    if (sizeBytes < manifest.sizeBytes)
      throw badVolume('The volume is smaller than its backup. Restore to a larger volume');
    // Fails with a better reason than the new head would.
    if (manifest.version === 2 && (request.passphrase === undefined || !manifest.key.byPassphrase))
      await unwrapKey(manifest.key, { keys: context.keys, passphrase: undefined });
    const keyId = request.newKeyId ?? keyIdOf(manifest);
    const content: NewContent = {
      ...(id === undefined ? {} : { id }),
      ...(contentOf === undefined ? {} : { contentOf }),
      name,
      project,
      ...(keyId === undefined ? {} : { encryption: { keyId, cipher: 'aes-256-xts' } }),
    };
    const begin = async (bytes: number) =>
      this.attempts.begin({ ...(await this.newHead(content, bytes)), state: 'creating' });
    if (request.isOriginal !== true || manifest.version === 1)
      return await this.fill(await begin(sizeBytes), (to) => restoreInto(to, request, context));
    if ((await findHead(context.tables, manifest.volume)) !== undefined) {
      const message = `The clones of the deleted volume ${id} still use its ID. Restore it as a new volume`;
      throw new Failure('conflict', 'volume-in-use', message);
    }
    const restored = await this.fill(
      await begin(sectorAlignedSize((manifest.snapshots[0] ?? manifest).sizeBytes)),
      (volume) => restoreOriginal(volume, { ...request, manifest }, context),
      () => originalSettings(manifest, context.clock),
    );
    // The volume has grown from the size of its first snapshot.
    await settleIndex(context.tables, restored);
    return restored;
  }

  private async fill(
    head: VolumeHead,
    copy: (volume: Volume) => Promise<void>,
    settings?: () => Partial<VolumeHead>,
  ): Promise<VolumeHead> {
    let isLeft = false;
    try {
      const volume = await this.parts.engine.open(head.id, (present) => checkSame(present, head));
      try {
        await copy(volume);
        // `close` may fall back to the write log, so wait here until the data is stored.
        await volume.settle();
      } finally {
        await closeAnyhow(volume);
      }
      isLeft = volume.head.gateway !== '';
      return await this.attempts.finish(head, settings?.());
    } catch (error) {
      await this.attempts.undo(head);
      throw error;
    } finally {
      if (isLeft) this.parts.onLeft(head.id);
    }
  }
}

/** A stalled attempt must not open a volume that another controller has created since. */
function checkSame(present: VolumeHead, initial: VolumeHead): void {
  if (present.createdUs !== initial.createdUs) throw missingVolume(initial.id);
  // Another attempt has abandoned the volume, and is deleting it.
  if (present.state !== 'creating') throw missingVolume(initial.id);
}

/** The data may be discarded, because a retry fills the volume from the start. */
async function closeAnyhow(volume: Volume): Promise<void> {
  try {
    await volume.close();
  } catch (error) {
    await volume.discard();
    throw error;
  }
}
