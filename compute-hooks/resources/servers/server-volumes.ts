/** Creates a new server's volumes through the volume API, with the caller's token. */
import type { Request } from '../../caller.ts';
import type { ComputeCore } from '../../core.ts';
import { callService, tryService } from '../../service-calls.ts';
import { diskName } from '../../workflows/parts.ts';
import type { DiskRequest, NewVolume } from './server-disks.ts';

const version = 'volume 3.59';

/** Returns the disks with their volume IDs. On failure, deletes the volumes created so far. */
export async function withVolumes(
  core: ComputeCore,
  request: Request,
  { disks, serverName }: { readonly disks: readonly DiskRequest[]; readonly serverName: string },
): Promise<DiskRequest[]> {
  const created: DiskRequest[] = [];
  try {
    for (const disk of disks) {
      const name = diskName({ name: serverName }, disk.bootIndex === 0 ? 'boot' : disk.device);
      created.push(
        disk.newVolume === undefined
          ? disk
          : { ...disk, ...(await make(core, request, { name, ...disk.newVolume })) },
      );
    }
    return created;
  } catch (error) {
    await dropVolumes(core, request, created);
    throw error;
  }
}

async function make(core: ComputeCore, request: Request, spec: NewVolume) {
  const { volume } = (await callService(core, request, {
    service: 'volume',
    method: 'POST',
    path: '/volumes',
    version,
    body: { volume: spec },
  })) as { readonly volume: { readonly id: string; readonly size: number } };
  return { volumeId: volume.id, sizeGib: volume.size };
}

export async function dropVolumes(
  core: ComputeCore,
  request: Request,
  disks: readonly DiskRequest[],
): Promise<void> {
  for (const { newVolume, volumeId } of disks) {
    if (newVolume === undefined || volumeId === undefined) continue;
    const path = `/volumes/${volumeId}?force=true`;
    const { status } = await tryService(core, request, {
      service: 'volume',
      method: 'DELETE',
      path,
      version,
    });
    if (status >= 400)
      core.log.warn(
        { volume: volumeId, status },
        'could not delete a volume of a server whose creation failed',
      );
  }
}
