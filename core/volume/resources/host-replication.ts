/** Replication of the whole backend: `failover_host`, and its status in the service list. */
import { findRow } from '#core/state';
import type { VolumeCore } from '../core.ts';
import { volumeFailure } from '../failures.ts';
import type { View } from '../views.ts';

/** The host is this service, or `REGION@pileus` to select the mirrors with that region. */
export async function failOverHost(
  core: VolumeCore,
  host: string,
  backendId: string | undefined,
): Promise<void> {
  const name = host.replace(/@pileus$/, '');
  const peer = name === core.host ? undefined : name;
  if (peer !== undefined && (await findRow(core.db, 'volume_mirror', { peer })) === undefined)
    throw volumeFailure('invalid-input', {
      why: `host ${host.slice(0, 64)} has no volume service. List hosts with "openstack volume service list"`,
    });
  await (await core.mirrors()).failOver({ backendId, peer, allowsAttached: true });
}

export async function hostReplication({ db, regions }: VolumeCore): Promise<View> {
  if (regions?.isJoined() !== true)
    return { replication_status: 'not-capable', active_backend_id: null };
  const volumes = await db
    .selectFrom('volume')
    .select(['replication_status', 'mirror_of'])
    .distinct()
    .execute();
  const having = (status: string) => volumes.find((volume) => volume.replication_status === status);
  const moved = having('failed-over');
  return {
    replication_status: ['failing-over', 'failover-error', 'failed-over'].find(having) ?? 'enabled',
    active_backend_id:
      moved === undefined ? null : (moved.mirror_of ?? (await regions.view()).self),
  };
}
