/** The operator calls for the snapshots, clones, attachments and backups of volumes. */

import { assert, Failure } from '#common';
import type { RevertedVolume, VolumeExportInfo } from '#core/control/calls/call-results';
import type { CallArguments, Handlers } from '#core/control/calls/call-table';
import { exportInfoOf, exportNameFor } from '#core/control/calls/export-info';
import { type OperatorVolume, protocolFor } from '#core/volume';
import type { Progress } from '#wire/operator/protocol';
import {
  checkNameFree,
  findVolume,
  isoOf,
  ownerOf,
  recordNew,
  type VolumeCallParts,
  volumeSummaryOf,
} from './find-volume.ts';
import { volumeBackupCalls } from './volume-backup-calls.ts';

export function volumePointCalls(
  parts: VolumeCallParts,
): Omit<
  Handlers<'volume-'>,
  `volume-${'adopt' | 'create' | 'list' | 'show' | 'delete' | 'deleted-list' | 'undelete'}`
> {
  const { records } = parts;
  const { volumes } = parts.gateway;
  const pointOf = async (id: string, { snapshot, atMs }: { snapshot?: string; atMs?: number }) => {
    if (snapshot !== undefined) return { snapshot: (await records.getSnapshot(id, snapshot)).id };
    return atMs === undefined ? undefined : { atMs };
  };
  const on =
    <Args extends { volume: string }, Result>(
      work: (
        volume: OperatorVolume,
        args: Args,
        report: (progress: Progress) => void,
      ) => Promise<Result>,
    ) =>
    async (args: Args, report: (progress: Progress) => void): Promise<Result> =>
      await work(await findVolume(parts, args.volume), args, report);
  return {
    'volume-snapshot': on(async ({ id }, { name, others = [] }) => {
      const found = await Promise.all(others.map((other) => findVolume(parts, other)));
      const ids = await records.createSnapshots([id, ...found.map((one) => one.id)], name);
      const [first, ...rest] = await Promise.all(
        [...ids].map(([volume, snapshot]) => records.getSnapshot(volume, snapshot)),
      );
      assert(first !== undefined, 'the first volume has a snapshot');
      return { ...first, ...(rest.length > 0 && { others: rest }) };
    }),
    'volume-snapshots': on(({ id }, { all = false }) => records.snapshots(id, all)),
    'volume-snapshot-delete': on(async ({ id }, { snapshot }) =>
      records.deleteSnapshot(id, (await records.getSnapshot(id, snapshot)).id),
    ),
    'volume-clone': on(async ({ id }, request) => {
      const { name, size } = request;
      await records.refuseCreation(id);
      const project = await ownerOf(parts, request.project);
      await checkNameFree(parts, name, project);
      const created = await volumes.create({
        name,
        project,
        from: { volume: id, ...(await pointOf(id, request)) },
        ...(size === undefined ? {} : { sizeBytes: size }),
      });
      return await recordNew(parts, created);
    }),
    'volume-revert': on(({ id }, request) => revert(parts, id, request)),
    'volume-extend': on(async ({ id }, { size, reconnect }) => {
      await records.extend(id, size);
      if (reconnect === true) await volumes.reconnect(id);
      return await volumeSummaryOf(parts, id);
    }),
    'volume-set': on(async ({ id }, request) => {
      const { volume: _named, iops, bytesPerS, burstS, unlimited, snapshots, ...change } = request;
      await records.prepareSchedule(snapshots)?.(id);
      const limits = {
        ...(unlimited === true ? {} : (await volumes.get(id)).qos),
        ...defined({ iops, bytesPerS, burstS }),
      };
      await volumes.change(id, { ...change, qos: limits });
      if (change.name !== undefined) await records.rename(id, change.name);
      return await volumeSummaryOf(parts, id);
    }),
    'volume-attach': on(async ({ id }, request) => {
      const mode = request.readOnly === true ? 'ro' : 'rw';
      const { name, connection } = await records.export(id, { name: request.id, mode });
      const shown = connection.protocol === 'nbd' && { exportName: connection.export_name };
      const listed = (await records.attachments(id)).find((one) => one.id === name);
      return { ...(await volumes.credentials(id, name)), ...shown, ...listed };
    }),
    'volume-export': on(({ id }, request) => exportVolume(parts, { ...request, volume: id })),
    'volume-clear-export-list': () => records.clearExports(),
    'volume-attachments': on(({ id }) => records.attachments(id)),
    'volume-release': on(({ id }) => records.release(id)),
    'volume-detach': on(({ id }, { attachment, force = false }) =>
      records.detach(id, { name: attachment, force }),
    ),
    ...volumeBackupCalls(parts),
  };
}

async function revert(
  parts: VolumeCallParts,
  id: string,
  { snapshot: name, atMs = 0 }: CallArguments<'volume-revert'>,
): Promise<RevertedVolume> {
  const { records } = parts;
  const target = name === undefined ? undefined : await records.getSnapshot(id, name);
  const point = await records.revert(id, target ? { snapshot: target.id } : { atMs });
  return {
    ...(await volumeSummaryOf(parts, id)),
    reverted_to: {
      time: isoOf(target?.createdUs ?? atMs * 1000),
      ...(target && { snapshot: target.id }),
    },
    ...(point?.expiresUs && { undo: { snapshot: point.id, expires: isoOf(point.expiresUs) } }),
  };
}

async function exportVolume(
  { records }: VolumeCallParts,
  { volume, iscsi, tls, readOnly, id, snapshot: name, take }: CallArguments<'volume-export'>,
): Promise<VolumeExportInfo> {
  if (iscsi === true && tls === true)
    throw new Failure('invalid', 'bad-arguments', 'iSCSI has no TLS. Omit --tls or --iscsi');
  const protocol = protocolFor(iscsi === true, tls);
  const snapshot = name === undefined ? undefined : (await records.getSnapshot(volume, name)).id;
  const mode = readOnly === true || snapshot !== undefined ? 'ro' : 'rw';
  const attachment = exportNameFor({ id, iscsi, tls, readOnly, snapshot });
  const spec = { name: attachment, protocol, mode, snapshot, take } as const;
  const { connection } = await records.export(volume, spec);
  return exportInfoOf({ attachment, snapshot }, connection);
}

function defined(limits: Readonly<Record<string, number | undefined>>): Record<string, number> {
  return Object.fromEntries(
    Object.entries(limits).flatMap(([key, value]) => (value === undefined ? [] : [[key, value]])),
  );
}
