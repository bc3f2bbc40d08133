/** Detaching a volume from a server, which asks first. */
import { detach, findServer } from '../../api/compute.ts';
import { confirmAction } from '../../components/form.tsx';
import { displayName } from '../../components/name.tsx';
import { inlineName } from '../../i18n/index.ts';
import { p } from '../../i18n/pages.ts';
import type { Named } from '../../live/collection.ts';

/** A boot volume cannot be detached. */
export const isBootDevice = (device: string | null): boolean =>
  /(^|\/)(x?v|[hs])da$/.test(device ?? '');

export async function askToDetach(volume: Named, serverId: string): Promise<void> {
  const [name, server] = [displayName(volume), await findServer(serverId)];
  const why = server.status === 'SHUTOFF' ? p.volumes.detachStopped : p.volumes.detachRunning;
  confirmAction(`${p.volumes.detach} ${name}`, why(inlineName(server.name)), () =>
    detach(serverId, volume.id),
  );
}
