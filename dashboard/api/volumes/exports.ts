/** Exports: the attachments of hosts that the cloud does not manage. */
import type { Named } from '../../live/collection.ts';
import { callVolumeApi } from './volumes.ts';

export interface ExportSpec {
  readonly name: string;
  readonly protocol: 'nbd' | 'iscsi';
  readonly tls: boolean;
  readonly read_only: boolean;
  readonly snapshot_id?: string;
}

export interface ExportConnection {
  readonly uri: string;
  /** Texts to paste on the host, in the order of use. A key begins with the client's name. */
  readonly snippets: Readonly<Record<string, string>>;
  readonly warning?: string;
}

export interface VolumeExport extends Named, ExportSpec {
  readonly volume_id: string;
  readonly status: string;
  readonly created_at: string;
  /** Null for a reader, and while the export cannot be served. */
  readonly connection: ExportConnection | null;
  readonly problem?: string;
}

const pathOf = (volumeId: string) => `/volumes/${volumeId}/exports`;

export const exportsOf = async (volumeId: string): Promise<readonly VolumeExport[]> =>
  (await callVolumeApi<{ exports: readonly VolumeExport[] }>(pathOf(volumeId))).exports;

export async function createExport(volumeId: string, spec: ExportSpec): Promise<VolumeExport> {
  const request = { method: 'POST', body: { export: spec } } as const;
  return (await callVolumeApi<{ export: VolumeExport }>(pathOf(volumeId), request)).export;
}

export const deleteExport = ({ volume_id, id }: VolumeExport): Promise<void> =>
  callVolumeApi(`${pathOf(volume_id)}/${id}`, { method: 'DELETE' });
