/** The CSI Controller service. It keeps no state. */

import type { VolumeApi } from '#common/volume-client/volume-api';
import { oneAtATime } from '../one-at-a-time.ts';
import { type OfVolume, required } from '../protocol/requests.ts';
import type { Calls } from '../protocol/serve.ts';
import { publishVolume, unpublishVolume } from './publishing.ts';
import { createSnapshot, deleteSnapshot, type ListSnapshots, listSnapshots } from './snapshots.ts';
import { createVolume, deleteVolume, expandVolume, validateCapabilities } from './volumes.ts';

const capabilities = [
  'CREATE_DELETE_VOLUME',
  'PUBLISH_UNPUBLISH_VOLUME',
  'CREATE_DELETE_SNAPSHOT',
  'LIST_SNAPSHOTS',
  'CLONE_VOLUME',
  'EXPAND_VOLUME',
  'SINGLE_NODE_MULTI_WRITER',
];

export function controllerService(api: VolumeApi): Calls {
  type Call<Request> = (api: VolumeApi, request: Request) => Promise<unknown>;
  const alone = oneAtATime();
  const byId =
    <Request extends OfVolume>(call: Call<Request>) =>
    (request: Request) =>
      alone(required(request.volumeId, 'volume_id'), () => call(api, request));
  const byName =
    <Request extends { readonly name: string }>(call: Call<Request>) =>
    (request: Request) =>
      alone(required(request.name, 'name'), () => call(api, request));
  return {
    ControllerGetCapabilities: () => ({
      capabilities: capabilities.map((type) => ({ rpc: { type } })),
    }),
    CreateVolume: byName(createVolume),
    DeleteVolume: byId(deleteVolume),
    ValidateVolumeCapabilities: (request) => validateCapabilities(api, request),
    ControllerExpandVolume: byId(expandVolume),
    ControllerPublishVolume: byId(publishVolume),
    ControllerUnpublishVolume: byId(unpublishVolume),
    CreateSnapshot: byName(createSnapshot),
    DeleteSnapshot: ({ snapshotId }: { readonly snapshotId: string }) =>
      alone(required(snapshotId, 'snapshot_id'), () => deleteSnapshot(api, snapshotId)),
    ListSnapshots: (request: ListSnapshots) => listSnapshots(api, request),
  };
}
