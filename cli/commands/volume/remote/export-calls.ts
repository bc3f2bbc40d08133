/** Creates, lists and deletes exports through the volume API. */
import { Failure } from '#common/failure';
import type { VolumeExport } from '#common/volume-client/volume-api';
import type {
  AttachmentSummary,
  VolumeExportInfo,
  VolumeSummary,
} from '#core/control/calls/call-results';
import type { CallArguments } from '#core/control/calls/call-table';
import { exportInfoOf, exportNameFor } from '#core/control/calls/export-info';
import type { RemoteCalls } from './remote-call-types.ts';
import { microsOf, type RemoteVolumes } from './remote-volumes.ts';

export const exportCalls: RemoteCalls = {
  'volume-export': {
    takes: ['volume', 'id', 'readOnly', 'iscsi', 'tls', 'snapshot', 'take'],
    run: exportVolume,
  },
  'volume-release': {
    takes: ['volume'],
    async run(cloud, { volume }) {
      const { id } = await cloud.get(volume);
      const before = await cloud.api.holdersOf(id);
      await cloud.api.send('POST', `volumes/${id}/action`, { 'pileus-release': {} });
      const after = (await cloud.api.holdersOf(id)).map(({ attachment }) => attachment);
      const released = before.filter(({ attachment }) => !after.includes(attachment));
      return released.map(({ attachment, host }) => ({ attachment, address: host }));
    },
  },
  'volume-attachments': {
    takes: ['volume'],
    async run(cloud, { volume }) {
      const { id } = await cloud.get(volume);
      return (await cloud.api.exportsOf(id)).map((one) => attachmentOf(id, one));
    },
  },
  'volume-detach': {
    takes: ['volume', 'attachment'],
    async run(cloud, { volume, attachment }) {
      const { id } = await cloud.get(volume);
      const all = await cloud.api.exportsOf(id);
      const found = all.find((one) => [one.id, one.name].includes(attachment));
      if (found !== undefined) return await cloud.api.deleteExport(id, found.id);
      const message = `Volume ${id} has no export ${attachment}. List its exports with pileus volume attachments ${id}`;
      throw new Failure('missing', 'attachment-missing', message);
    },
  },
};

async function exportVolume(
  cloud: RemoteVolumes,
  args: CallArguments<'volume-export'>,
): Promise<VolumeExportInfo> {
  const volume = await cloud.get(args.volume);
  const snapshot = args.snapshot && (await cloud.getSnapshot(volume, args.snapshot)).id;
  const name = exportNameFor({ ...args, snapshot });
  const protocol = args.iscsi === true ? 'iscsi' : undefined;
  const fields = { name, protocol, tls: args.tls, read_only: args.readOnly, snapshot_id: snapshot };
  const plain = await cloud.api.ensureExport(volume.id, fields);
  const created = args.take ? await cloud.api.take(volume.id, name, args.take) : plain;
  const { connection, problem = 'The openrc may not see its address' } = created;
  if (connection === null)
    throw new Failure('conflict', 'export-unreachable', `The export ${name} exists. ${problem}`);
  const { uri } = connection.protocol === 'nbd' ? await cloud.api.addressOf(created) : connection;
  return exportInfoOf({ attachment: name, snapshot }, { ...connection, uri });
}

/** Exports the volume, and describes it with that address. */
export async function withAddress(cloud: RemoteVolumes, volume: string): Promise<VolumeSummary> {
  const { uri, psk } = await exportVolume(cloud, { volume });
  const address = psk === undefined ? { nbd: uri } : { nbds: uri, psk };
  return { ...(await cloud.summaryOf(volume)), ...address };
}

const attachmentOf = (volume: string, one: VolumeExport): AttachmentSummary => ({
  id: one.name,
  volume,
  mode: one.read_only ? 'ro' : 'rw',
  note: '',
  createdUs: microsOf(one.created_at),
  attachment_id: one.id,
  protocol: one.tls ? 'nbd-tls' : one.protocol,
  ...(one.snapshot_id !== undefined && { snapshot: one.snapshot_id }),
});
