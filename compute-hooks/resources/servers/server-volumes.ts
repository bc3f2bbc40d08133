/** Volumes that are made for a server: asked of the volume service as whoever asks for the server. */
import type { Request } from '../../caller.ts';
import type { ComputeCore } from '../../core.ts';
import { ask, attempt } from '../../service-calls.ts';
import type { DiskRequest, NewVolume } from './server-disks.ts';

const version = 'volume 3.59';

/** The requests with volumes in them; what was made before one failed goes again. */
export async function withVolumes(
  core: ComputeCore,
  request: Request,
  disks: readonly DiskRequest[],
): Promise<DiskRequest[]> {
  const created: DiskRequest[] = [];
  try {
    for (const disk of disks)
      created.push(
        disk.newVolume === undefined
          ? disk
          : { ...disk, ...(await make(core, request, disk.newVolume)) },
      );
    return created;
  } catch (error) {
    await dropVolumes(core, request, created);
    throw error;
  }
}

async function make(core: ComputeCore, request: Request, spec: NewVolume) {
  const { volume } = (await ask(core, request, {
    service: 'volume',
    method: 'POST',
    path: '/volumes',
    version,
    body: { volume: spec },
  })) as { readonly volume: { readonly id: string; readonly size: number } };
  return { volumeId: volume.id, sizeGib: volume.size };
}

/** Those that no server was made for. */
export async function dropVolumes(
  core: ComputeCore,
  request: Request,
  disks: readonly DiskRequest[],
): Promise<void> {
  for (const { newVolume, volumeId } of disks) {
    if (newVolume === undefined || volumeId === undefined) continue;
    const path = `/volumes/${volumeId}?force=true`;
    const { status } = await attempt(core, request, {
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
