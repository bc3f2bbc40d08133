/** Shared folders. Each has the ID of its volume. */
import { Collection, type Named } from '../../live/collection.ts';
import { callVolumeApi, volumes } from './volumes.ts';

interface Address {
  readonly port: number;
  readonly path: string;
}

export interface Share extends Named {
  /** In GiB. */
  readonly size: number;
  readonly status: 'starting' | 'available' | 'unavailable' | 'deleting';
  readonly problem: string | null;
  readonly smb: Address | null;
  readonly nfs: (Address & { readonly networks: readonly string[] }) | null;
}

export interface ShareSpec {
  readonly name?: string;
  readonly size?: number;
  readonly smb?: boolean;
  readonly networks?: readonly string[];
  readonly encrypted?: boolean;
}

const startingMs = 1_000;

export const shares: Collection<Share> = new Collection<Share>(async () => {
  const all = (await callVolumeApi<{ shares: readonly Share[] }>('/shares')).shares;
  // No event tells that a machine has started to serve one.
  if (all.some(({ status }) => status === 'starting')) setTimeout(() => shares.touch(), startingMs);
  return all;
});

async function change(method: 'POST' | 'PUT' | 'DELETE', path: string, share?: ShareSpec) {
  await callVolumeApi(path, { method, ...(share && { body: { share } }) });
  shares.touch();
  volumes.touch();
}

export const createShare = (spec: ShareSpec): Promise<void> => change('POST', '/shares', spec);

export const changeShare = (id: string, spec: ShareSpec): Promise<void> =>
  change('PUT', `/shares/${id}`, spec);

export const deleteShare = (id: string): Promise<void> => change('DELETE', `/shares/${id}`);
