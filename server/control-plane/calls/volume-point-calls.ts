/** The operator calls for the snapshots, clones, attachments and backups of volumes. */

import type { VolumeInfo } from '#block-gateway';
import { folderBackups } from '#block-gateway/backup-stores/folder-backups';
import {
  type BackupRecord,
  type BackupStore,
  decodeBackupRecord,
  encodeBackupRecord,
} from '#block-gateway/backups';
import { unlessMissing } from '#cloud/operations';
import { Failure, systemClock } from '#common';
import { accountOf } from '#proxy/authenticator';
import type { Progress } from '#wire/operator/protocol';
import type { VolumeExportInfo, VolumeSummary } from '../../operator/call-results.ts';
import type { CallArguments, Handlers } from '../../operator/call-table.ts';
import { containerBackups } from '../volumes/container-backups.ts';
import {
  adminProjectOf,
  checkNameFree,
  findVolume,
  type VolumeCallParts,
  volumeSummaryOf,
} from './find-volume.ts';

export function volumePointCalls(
  parts: VolumeCallParts,
): Omit<Handlers<'volume-'>, `volume-${'create' | 'list' | 'show' | 'delete'}`> {
  const { volumes } = parts.gateway;
  const on =
    <Args extends { volume: string }, Result>(
      work: (info: VolumeInfo, args: Args, report: (progress: Progress) => void) => Promise<Result>,
    ) =>
    async (args: Args, report: (progress: Progress) => void): Promise<Result> =>
      await work(await findVolume(parts, args.volume), args, report);
  return {
    'volume-snapshot': on(({ id }, request) =>
      volumes.snapshot(id, request.name === undefined ? {} : { name: request.name }),
    ),
    'volume-snapshots': on(({ id }) => volumes.listSnapshots(id)),
    'volume-snapshot-delete': on(async ({ id }, { snapshot }) =>
      volumes.deleteSnapshot(id, await snapshotId(parts, id, snapshot)),
    ),
    'volume-clone': on(async ({ id, project }, request) => {
      const { snapshot, size } = request;
      await checkNameFree(parts, request.name);
      const point =
        snapshot === undefined
          ? request.atMs === undefined
            ? {}
            : { atMs: request.atMs }
          : { snapshot: await snapshotId(parts, id, snapshot) };
      const created = await volumes.create({
        name: request.name,
        project,
        from: { volume: id, ...point },
        ...(size === undefined ? {} : { sizeBytes: size }),
      });
      return volumeSummaryOf(parts, created);
    }),
    'volume-revert': on(async ({ id }, request) => {
      const { snapshot } = request;
      if (snapshot !== undefined)
        return volumeSummaryOf(
          parts,
          await volumes.revert(id, { snapshot: await snapshotId(parts, id, snapshot) }),
        );
      return volumeSummaryOf(parts, await volumes.revert(id, { atMs: request.atMs ?? 0 }));
    }),
    'volume-extend': on(async ({ id }, { size, reconnect }) => {
      const larger = await volumes.extend(id, size);
      if (reconnect === true) await volumes.reconnect(id);
      return await volumeSummaryOf(parts, larger);
    }),
    'volume-set': on(async ({ id, qos }, request) => {
      const { volume: _named, iops, bytesPerS, burstS, unlimited, ...change } = request;
      const limits = {
        ...(unlimited === true ? {} : qos),
        ...defined({ iops, bytesPerS, burstS }),
      };
      return volumeSummaryOf(parts, await volumes.change(id, { ...change, qos: limits }));
    }),
    'volume-attach': on(({ id }, request) =>
      volumes.attach({
        volume: id,
        mode: request.readOnly === true ? 'ro' : 'rw',
        ...(request.id === undefined ? {} : { id: request.id }),
      }),
    ),
    'volume-export': on(({ id }, request) => exportVolume(parts, { ...request, volume: id })),
    'volume-attachments': on(({ id }) => volumes.listAttachments(id)),
    'volume-detach': on(({ id }, { attachment, force = false }) =>
      volumes.detach(id, attachment, { force }),
    ),
    'volume-backup': on((info, request, report) => backUp(parts, info, request, report)),
    'volume-restore': async (args, report) => await restore(parts, args, report),
  };
}

async function exportVolume(
  { gateway, endpoints }: VolumeCallParts,
  { volume, iscsi, readOnly, id }: CallArguments<'volume-export'>,
): Promise<VolumeExportInfo> {
  const mode = readOnly === true ? 'ro' : 'rw';
  const attachment = id ?? `${iscsi === true ? 'iscsi' : 'nbd'}${mode === 'ro' ? '-ro' : ''}`;
  const attached = await gateway.volumes.attach({ volume, mode, id: attachment });
  if (attached.mode !== mode)
    throw new Failure(
      'conflict',
      'attachment-mode',
      `The attachment ${attachment} exists with mode ${attached.mode}. Detach it, or choose another --id`,
    );
  if (iscsi !== true) return { attachment, uri: `${endpoints.nbd}/${attached.exportName}` };
  const { port, iqn, lun, username, password } = await gateway.exportIscsi(volume, attachment);
  const portal = `${new URL(endpoints.nbd).hostname}:${port}`;
  const uri = `iscsi://${username}%${password}@${portal}/${iqn}/${lun}`;
  return { attachment, portal, target: iqn, lun, username, password, uri };
}

function defined(limits: Readonly<Record<string, number | undefined>>): Record<string, number> {
  return Object.fromEntries(
    Object.entries(limits).flatMap(([key, value]) => (value === undefined ? [] : [[key, value]])),
  );
}

async function snapshotId(parts: VolumeCallParts, id: string, idOrName: string): Promise<string> {
  const all = await parts.gateway.volumes.listSnapshots(id);
  const match = all.find((one) => one.id === idOrName) ?? all.find((one) => one.name === idOrName);
  if (match !== undefined) return match.id;
  throw new Failure(
    'missing',
    'snapshot-missing',
    `There is no snapshot ${idOrName}. List the snapshots with pileus volume snapshots`,
  );
}

async function storeOf(
  parts: VolumeCallParts,
  target: { readonly folder?: string; readonly container?: string },
): Promise<BackupStore> {
  if (target.folder !== undefined) return folderBackups(target.folder);
  if (target.container === undefined)
    throw new Failure(
      'invalid',
      'no-target',
      'The backup has no target. Specify a folder or a container',
    );
  const account = accountOf(await adminProjectOf(parts));
  const { container } = await parts.objects.containers.create({ account, name: target.container });
  return containerBackups(parts.objects, container);
}

const recordOf = (prefix: string) => `${prefix}/record`;

/** Incremental if the target has a backup of this volume whose snapshot still exists. */
async function backUp(
  parts: VolumeCallParts,
  info: VolumeInfo,
  request: CallArguments<'volume-backup'>,
  report: (progress: Progress) => void,
): Promise<BackupRecord> {
  const { volumes } = parts.gateway;
  const store = await storeOf(parts, request);
  const parent = request.full === true ? undefined : await latest(parts, store, info.id);
  const id = new Date(systemClock.nowUs() / 1000).toISOString().replaceAll(/[:.]/g, '-');
  const snapshot = `backup-${id}`;
  await volumes.snapshot(info.id, { id: snapshot, name: `backup ${id}` });
  const prefix = `${info.id}/${id}`;
  const record = await volumes.backup({
    id,
    volume: info.id,
    snapshot,
    store,
    prefix,
    ...(parent === undefined ? {} : { parent }),
    onProgress: ({ doneBytes }) =>
      report({ what: 'Backing up changed blocks', done: doneBytes, total: 0, unit: 'bytes' }),
  });
  const text = [encodeBackupRecord(record)];
  await store.put(recordOf(prefix), text);
  await store.put(`${info.id}/latest`, text);
  if (parent !== undefined) await volumes.deleteSnapshot(info.id, parent.snapshot);
  return record;
}

async function latest(
  parts: VolumeCallParts,
  store: BackupStore,
  id: string,
): Promise<BackupRecord | undefined> {
  const bytes = await unlessMissing(store.get(`${id}/latest`));
  if (bytes === undefined) return undefined;
  const record = decodeBackupRecord(bytes);
  const snapshot = await unlessMissing(parts.gateway.volumes.findSnapshot(id, record.snapshot));
  return snapshot === undefined ? undefined : record;
}

/** `backup`: VOLUME-ID/BACKUP-ID, or VOLUME-ID for its latest. */
async function restore(
  parts: VolumeCallParts,
  request: CallArguments<'volume-restore'>,
  report: (progress: Progress) => void,
): Promise<VolumeSummary> {
  await checkNameFree(parts, request.name);
  const store = await storeOf(parts, request);
  const location = request.backup.includes('/')
    ? recordOf(request.backup)
    : `${request.backup}/latest`;
  const record = decodeBackupRecord(await store.get(location));
  const created = await parts.gateway.volumes.restore({
    record,
    store,
    name: request.name,
    project: await adminProjectOf(parts),
    onProgress: ({ doneBytes, totalBytes }) =>
      report({ what: 'Restoring', done: doneBytes, total: totalBytes, unit: 'bytes' }),
  });
  return volumeSummaryOf(parts, created);
}
