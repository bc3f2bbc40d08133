/** Connects the backup of a whole cloud to the workflow of volume backups. */

import { hash } from 'node:crypto';
import { type Static, Type } from 'typebox';
import { Value } from 'typebox/value';
import { backupCalls } from '#block-gateway';
import { backupFiles } from '#block-gateway/backups';
import { Failure, isFailure, type Random, randomUuid, tryParseJson } from '#common';
import type { VolumeSummary } from '#core/control/calls/call-results';
import type { BackedUpVolume, CloudVolumes, VolumeWork } from '#replicator/backup/cloud-volumes';
import type { ControlPlane } from '../../interfaces/plane-interfaces.ts';
import type { ServerContext } from '../../process/context.ts';
import { carriedKeys, type KeyParts } from './carried-keys.ts';

interface VolumeParts extends KeyParts {
  readonly control: Pick<ControlPlane, 'call'>;
}

interface NewVolume {
  readonly name: string;
  readonly project: string;
}

const VolumeRecord = Type.Object({
  /** The backup's prefix in the store. */
  backup: Type.String(),
  project: Type.String(),
  /**
   * The key is also the backup's passphrase, so that a verification need not revive a deleted key.
   */
  key: Type.Optional(
    Type.Object({ id: Type.String(), key: Type.String(), isFile: Type.Boolean() }),
  ),
  /** The attachments that are iSCSI targets. */
  iscsi: Type.Array(Type.String()),
});
type VolumeRecord = Static<typeof VolumeRecord>;

const sampleBytes = 4 * 1024 * 1024;
/**
 * A cloud has one target at a time, so the pin for a new target replaces the pin for the old
 * target.
 */
const placeOf = ({ store }: Pick<VolumeWork, 'store'>) => ({ store, id: 'cloud' });

export const cloudVolumes = (
  plane: VolumeParts,
  { random }: Pick<ServerContext, 'random'>,
): CloudVolumes => new GatewayVolumes(plane, random);

class GatewayVolumes implements CloudVolumes {
  private readonly parts: VolumeParts;
  private readonly random: Random;
  private readonly backups: ReturnType<typeof backupCalls>;
  private readonly keys: ReturnType<typeof carriedKeys>;
  /**
   * The volume names of the project that was last asked for. Only the database has the names that
   * users know.
   */
  private names: { readonly project: string; readonly byId: Map<string, string> } | undefined;

  constructor(parts: VolumeParts, random: Random) {
    this.parts = parts;
    this.random = random;
    this.backups = backupCalls(parts.gateway.volumes);
    this.keys = carriedKeys(parts, random);
  }

  async findNext(project: string, afterId: string) {
    if (afterId === '') this.names = undefined;
    for await (const { id, name } of this.indexOf(project, afterId))
      return { id, name: await this.nameOf({ id, name, project }) };
    return undefined;
  }

  async serverDisks() {
    return (await this.parts.control.call('server-disk-list', {}, () => undefined)) as string[][];
  }

  async pinTogether(ids: readonly string[], pinnedMs: number): Promise<void> {
    const volumes: string[] = [];
    for (const id of ids) if ((await this.findReady(id)) !== undefined) volumes.push(id);
    if (volumes.length > 0)
      await this.backups.pinTogether(placeOf({ store: noStore }), { volumes, pinnedMs });
  }

  async backUp(
    work: VolumeWork,
    { id, backupId, pinned, isFull, mayBeDamaged }: Parameters<CloudVolumes['backUp']>[1],
  ): Promise<BackedUpVolume | undefined> {
    const volume = await this.findReady(id);
    if (volume === undefined) return undefined;
    try {
      const key = volume.encryption && (await this.keys.get(volume.encryption.keyId));
      const request = {
        volume: id,
        name: backupId,
        whole: true,
        pinnedMs: pinned?.atMs,
        passphrase: key?.key,
        signal: work.signal,
        full: isFull,
        mayBeDamaged,
      };
      const { prefix, sizeBytes, isLate } = await this.backups.create(placeOf(work), request);
      if (isLate) pinned?.onLate();
      if ((await this.parts.gateway.volumes.get(id)).encryption?.keyId !== key?.id) {
        const message = `The key of volume ${id} changed during its backup. Back up again`;
        throw new Failure('conflict', 'volume-busy', message);
      }
      const iscsi = await this.parts.gateway.iscsiAttachments(id);
      const record = JSON.stringify({ backup: prefix, project: volume.project, key, iscsi });
      return { name: await this.nameOf(volume), sizeBytes, record };
    } catch (error) {
      if (isFailure(error) && (await this.findReady(id)) === undefined) return undefined;
      throw error;
    }
  }

  filesOf(
    { store }: VolumeWork,
    volume: BackedUpVolume,
    { earlier, onDamage }: Parameters<CloudVolumes['filesOf']>[2],
  ) {
    const options = { earlier: earlier && recordOf(earlier).backup, onDamage };
    return backupFiles(store, recordOf(volume).backup, options);
  }

  async compare(work: VolumeWork, volume: BackedUpVolume) {
    const request = { ...readingOf(work, recordOf(volume)), sampleBytes };
    return (await this.backups.verify(placeOf(work), request)).damage;
  }

  async prune(work: VolumeWork, firstKeptId: string): Promise<void> {
    for (const { name: volume, bytes } of await work.store.list('')) {
      work.signal.throwIfAborted();
      if (bytes !== undefined) continue;
      const all = await this.backups.list(placeOf(work), volume);
      const isExpired = ({ name }: (typeof all)[number]) =>
        name !== undefined && name < firstKeptId;
      const lastExpired = all.findLastIndex(isExpired);
      const isGone = (await this.findReady(volume)) === undefined;
      // A backup without a manifest has no name, and expires with the next backup.
      const backups = all
        .filter((one, at) =>
          one.state === 'complete'
            ? isExpired(one)
            : at < lastExpired || (isGone && one.state === 'unfinished'),
        )
        .map(({ backup }) => backup);
      await this.backups.delete(placeOf(work), { volume, backups, isLazy: true });
    }
  }

  async restore(work: VolumeWork, volume: BackedUpVolume, as?: NewVolume): Promise<void> {
    const record = recordOf(volume);
    const fresh = as && { ...as, id: await this.chooseId(record, as) };
    if (record.key !== undefined) await this.keys.restore(record.key, (as ?? record).project);
    const request = { ...readingOf(work, record), ...(fresh && { as: fresh }) };
    const { id } = await this.backups.restore(placeOf(work), request);
    if (as === undefined) await this.parts.gateway.restoreIscsi(id, record.iscsi);
    else await this.parts.control.call('volume-adopt', { volume: id }, () => undefined);
  }

  async release(id: string): Promise<void> {
    if ((await this.findReady(id)) !== undefined)
      await this.backups.release(placeOf({ store: noStore }), id);
  }

  /** The ID's first digits follow from the backup, so a repeat finds an interrupted restore. */
  private async chooseId({ backup }: VolumeRecord, { name, project }: NewVolume): Promise<string> {
    if (
      (await this.listed(project)).some((one) => one.name === name && one.state !== 'unmanaged')
    ) {
      const message = `A volume named ${name} already exists. Choose another name with --to`;
      throw new Failure('conflict', 'volume-exists', message);
    }
    const digits = hash('sha256', backup).slice(0, 8);
    for await (const { id, name: other } of this.indexOf(project, digits)) {
      if (!id.startsWith(digits)) break;
      if (other === name && (await this.find(id))?.state === 'creating') return id;
    }
    return digits + randomUuid(this.random).slice(digits.length);
  }

  private async *indexOf(project: string, afterId: string) {
    for (let marker: string | undefined = afterId; marker !== undefined;) {
      const page: IndexPage = await this.parts.gateway.volumes.list(project, {
        ...(marker && { marker }),
        limit: 16,
      });
      yield* page.entries;
      marker = page.next;
    }
  }

  private async nameOf({ id, name, project }: NewVolume & { readonly id: string }) {
    if (this.names?.project !== project) {
      const byId = new Map((await this.listed(project)).map((one) => [one.id, one.name]));
      this.names = { project, byId };
    }
    return this.names.byId.get(id) || name;
  }

  private async listed(project: string): Promise<readonly VolumeSummary[]> {
    const args = { project, rootDisks: false };
    return (await this.parts.control.call('volume-list', args, () => undefined)) as VolumeSummary[];
  }

  private find(id: string) {
    return this.parts.gateway.volumes.get(id).catch((error: unknown) => {
      if (!isFailure(error) || error.code !== 'volume-missing') throw error;
      return undefined;
    });
  }

  private async findReady(id: string) {
    const volume = await this.find(id);
    return volume?.state === 'ready' ? volume : undefined;
  }
}

type IndexPage = Awaited<ReturnType<KeyParts['gateway']['volumes']['list']>>;

/** Where a volume's backup is in the store, and what opens it. */
export function locationOf(volume: BackedUpVolume) {
  const { backup, key } = recordOf(volume);
  return { backup, passphrase: key?.key };
}

const readingOf = ({ signal }: VolumeWork, { backup, key }: VolumeRecord) => ({
  backup,
  signal,
  passphrase: key?.key,
});

function recordOf({ name, record }: BackedUpVolume): VolumeRecord {
  const parsed = tryParseJson(record);
  if (Value.Check(VolumeRecord, parsed)) return parsed;
  const message = `The backup of volume ${name} was made by a newer release. Upgrade this installation`;
  throw new Failure('invalid', 'newer-backup', message);
}

const refuse = () =>
  Promise.reject(
    new Failure(
      'bug',
      'no-store',
      'Taking or releasing a pin must not use the target. Report this as a bug',
    ),
  );
const noStore = { put: refuse, get: refuse, has: refuse, delete: refuse, list: refuse };
