/** The operator calls that make, list, verify, delete and restore the backups of volumes. */

import { hash } from 'node:crypto';
import { type BackupPlace, isOfCinder, type ListedBackup } from '#block-gateway/backups';
import { Failure, isFailure, randomUuid } from '#common';
import { passGate } from '#common/outgoing-gate';
import type { DeletedBackups, VolumeSummary } from '#core/control/calls/call-results';
import type { CallArguments, Handlers } from '#core/control/calls/call-table';
import { unlessMissing } from '#core/operations';
import { findMemberId } from '#membership/folder/member-id';
import { outgoingGateOf } from '#membership/folder/restored-copy';
import { accountOf } from '#proxy/authenticator';
import type { Progress } from '#wire/operator/protocol';
import { type HoldingBackups, holdingBackups } from '../volumes/backup-key-holds.ts';
import { containerBackups } from '../volumes/container-backups.ts';
import { findBackups, getBackup, planBackupPruning } from './choose-backups.ts';
import {
  adminProjectOf,
  checkNameFree,
  findVolume,
  recordNew,
  type VolumeCallParts,
} from './find-volume.ts';

type Report = (progress: Progress) => void;

/** Encrypts the restored volumes whose own key was lost with their cloud. */
const spareKeyId = 'restored';

export function volumeBackupCalls(
  parts: VolumeCallParts,
): Handlers<'volume-backup' | 'volume-restore'> {
  const { backups, volumes } = parts.gateway;
  const keyIdOf = async (volume: string) => (await volumes.get(volume)).encryption?.keyId;
  const machine = () => findMemberId(parts.folder) ?? '';
  const holding = holdingBackups({ backups, keys: parts.records.keys, machine, keyIdOf });
  return {
    'volume-backup': async (args, report) => {
      const { name, full, passphrase } = args;
      checkMayChange(parts, args);
      const { id: volume, name: volumeName } = await findVolume(parts, args.volume);
      const keyId = await keyIdOf(volume);
      const onProgress = counting('Backing up changed blocks', report);
      const request = { volume, volumeName, name, full, passphrase, onProgress };
      const place = await placeOf(parts, args);
      if (keyId !== undefined && passphrase === undefined && !('store' in place))
        refuseNewWithoutPassphrase(volumeName, await backups.list(place, volume));
      const created = await holding.create(place, request);
      return { ...created, ...(keyId !== undefined && { keyId }) };
    },
    'volume-backup-list': async (args) => {
      const place = await placeOf(parts, args);
      return args.volume === undefined
        ? backups.list(place)
        : findBackups(backups, place, args.volume);
    },
    'volume-backup-verify': async (args, report) => {
      const { sampleBytes, passphrase } = args;
      const place = await placeOf(parts, args);
      const found = await findBackups(backups, place, args.backup);
      const finished = found.filter(({ state }) => state !== 'unfinished');
      if (finished.length === 0)
        throw new Failure(
          'missing',
          'backup-missing',
          'No such backup has finished. Run pileus volume backup again',
        );
      // A restored copy of the cloud writes nothing outside itself.
      const marksDamage = 'store' in place || !outgoingGateOf(parts.folder).isClosed();
      const verified = [];
      for (const { backup } of finished) {
        const onProgress = counting(`Reading ${backup}`, report);
        const verifying = backups.verify(place, {
          backup,
          sampleBytes,
          passphrase,
          onProgress,
          marksDamage,
        });
        verified.push(await (finished.length > 1 ? verifying.catch(asUnread(backup)) : verifying));
      }
      return verified;
    },
    'volume-backup-delete': async (args) => {
      checkMayChange(parts, args);
      const place = await placeOf(parts, args);
      const { volume, backup } = await getBackup(backups, place, {
        given: args.backup,
        isExact: true,
      });
      return { deleted: [backup], ...(await holding.delete(place, { volume, backups: [backup] })) };
    },
    'volume-backup-prune': (args) => prune(parts, holding, args),
    'volume-restore': (args, report) => restore(parts, args, report),
  };
}

/**
 * A series that an earlier release began without a passphrase continues, since a timer may be
 * running it.
 */
export function refuseNewWithoutPassphrase(volume: string, earlier: readonly ListedBackup[]): void {
  const last = earlier.findLast(({ backup, state }) => state === 'complete' && !isOfCinder(backup));
  if (last?.keyId !== undefined && last.hasPassphrase !== true) return;
  const message = `Volume ${volume} is encrypted, so without a passphrase its backup would be lost with this cloud's keys. Add --passphrase-file FILE, and keep the passphrase outside the cloud`;
  throw new Failure('invalid', 'passphrase-needed', message);
}

const asUnread = (backup: string) => (error: unknown) => {
  if (
    !isFailure(error) ||
    !['backup-key', 'key-missing', 'wrong-key', 'bad-backup'].includes(error.code)
  )
    throw error;
  return { backup, readBytes: 0, comparedBytes: 0, obstacle: error.message };
};

const counting =
  (what: string, report: Report) =>
  ({ doneBytes }: { readonly doneBytes: number }) =>
    report({ what, done: doneBytes, total: 0, unit: 'bytes' });

async function placeOf(
  parts: VolumeCallParts,
  { folder, memberFolder, s3, container }: CallArguments<'volume-backup-list'>,
): Promise<BackupPlace> {
  const place = folder === undefined ? (memberFolder ?? s3) : { folder };
  if (place !== undefined) return place;
  if (container === undefined)
    throw new Failure(
      'invalid',
      'no-target',
      'The backup has no target. Specify a folder, a bucket or a container',
    );
  const account = accountOf(await adminProjectOf(parts));
  return { store: containerBackups(parts.objects, account, container), id: container };
}

/** A folder may be a share that the original writes to. */
function checkMayChange(parts: VolumeCallParts, place: CallArguments<'volume-backup-list'>): void {
  if ((place.s3 ?? place.folder ?? place.memberFolder) !== undefined)
    passGate(outgoingGateOf(parts.folder), 'write or delete backups outside itself');
}

async function prune(
  parts: VolumeCallParts,
  holding: HoldingBackups,
  args: CallArguments<'volume-backup-prune'>,
): Promise<DeletedBackups> {
  const { backups } = parts.gateway;
  if (args.dryRun !== true) checkMayChange(parts, args);
  const place = await placeOf(parts, args);
  const own = (await findBackups(backups, place, args.volume)).filter(
    ({ backup }) => !isOfCinder(backup),
  );
  let result: DeletedBackups = { deleted: [], freedBytes: 0 };
  for (const [volume, listed] of Map.groupBy(own, (one) => one.volume)) {
    const unwanted = planBackupPruning(listed, args, parts.context.clock.earliestUs());
    const freed =
      args.dryRun === true
        ? { freedBytes: 0 }
        : await holding.delete(place, { volume, backups: unwanted });
    const freedBytes = result.freedBytes + freed.freedBytes;
    result = { ...result, ...freed, freedBytes, deleted: [...result.deleted, ...unwanted] };
  }
  return result;
}

async function restore(
  parts: VolumeCallParts,
  args: CallArguments<'volume-restore'>,
  report: Report,
): Promise<VolumeSummary> {
  const { backups, keys } = parts.gateway;
  const { name, passphrase } = args;
  const place = await placeOf(parts, args);
  const listed = await getBackup(backups, place, { given: args.backup, isExact: false });
  const id = await chooseId(parts, name, listed);
  const as = { id, name, project: await adminProjectOf(parts) };
  const restoreAs = (volume: typeof as & { newKeyId?: string }) =>
    backups.restore(place, {
      backup: listed.backup,
      as: volume,
      passphrase,
      onProgress: ({ doneBytes, totalBytes }) =>
        report({ what: 'Restoring', done: doneBytes, total: totalBytes, unit: 'bytes' }),
    });
  const created = await restoreAs(as).catch(async (error: unknown) => {
    if (!isFailure(error) || error.code !== 'key-missing' || listed.hasPassphrase !== true)
      throw error;
    await keys.ensure(spareKeyId);
    return await restoreAs({ ...as, newKeyId: spareKeyId });
  });
  return await recordNew(parts, created);
}

/** The ID begins with a mark, by which a repeated command finds and replaces a killed attempt. */
async function chooseId(parts: VolumeCallParts, name: string, { volume }: ListedBackup) {
  const mark = hash('sha256', `${volume}/${name}`).slice(0, 8);
  for (const { id, state } of await parts.records.find(name)) {
    if (state !== 'unmanaged' || !id.startsWith(mark)) continue;
    if ((await unlessMissing(parts.gateway.volumes.get(id)))?.state !== 'ready') return id;
  }
  await checkNameFree(parts, name);
  return mark + randomUuid(parts.context.random).slice(mark.length);
}
