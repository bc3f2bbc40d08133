/** A cloud cannot hold its own backup: its store is unreadable without the keys in that backup. */
import { lookup } from 'node:dns/promises';
import * as fs from 'node:fs';
import { networkInterfaces } from 'node:os';
import { Failure } from '#common';
import type { ClusterFile } from '#membership/folder/cluster-file';
import type { DataFolder } from '#membership/folder/data-folder';
import { portOf } from '#membership/ports';

type Listener = Pick<ClusterFile, 'host' | 'portBase'>;

export async function refuseOwnEndpoint(
  endpoint: string,
  folder: DataFolder,
  cloud: Listener,
): Promise<void> {
  const url = new URL(endpoint);
  if (isPublished(url, folder) || (await isListening(url, cloud)))
    throw new Failure(
      'invalid',
      'bad-backup-place',
      `${url.origin} is this cloud's own S3 endpoint, which cannot be read when the backup is needed. Set AWS_ENDPOINT_URL and the AWS keys to another store, or back up to a file`,
    );
}

/** `openrc` has the public addresses, which may be those of a reverse proxy. */
function isPublished({ origin }: URL, folder: DataFolder): boolean {
  const path = folder.path('openrc');
  const openrc = fs.existsSync(path) ? fs.readFileSync(path, 'utf8') : '';
  return [...openrc.matchAll(/_URL='(.+)'/g)].some(
    ([, url = '']) => URL.parse(url)?.origin === origin,
  );
}

async function isListening(url: URL, { host, portBase }: Listener): Promise<boolean> {
  if (![portOf(portBase, 's3'), portOf(portBase, 'identity')].includes(Number(url.port)))
    return false;
  const own =
    host === '0.0.0.0' || host === '::'
      ? Object.values(networkInterfaces()).flat()
      : await lookup(host, { all: true });
  const targets = await lookup(url.hostname.replace(/^\[|\]$/g, ''), { all: true });
  return targets.some(({ address }) => own.some((one) => one?.address === address));
}
