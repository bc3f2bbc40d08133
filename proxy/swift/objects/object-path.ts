/** `container/object` paths in headers: percent-encoded, with an optional leading slash. */
import type { ObjectAddress } from '#objects';
import { htmlHeaders, refusal } from '../refusal.ts';
import { decodePercent, encodePercent } from '../text.ts';

export interface ContainerPath {
  readonly container: string;
  readonly object: string;
}

export function parseObjectPath(header: string, value: string): ContainerPath {
  const path = decodePercent(value)?.replace(/^\//, '');
  const cut = path?.indexOf('/') ?? -1;
  if (path === undefined || cut <= 0 || cut === path.length - 1)
    throw refusal(
      'precondition-failed',
      `${header} header must be of the form <container name>/<object name>`,
      htmlHeaders,
    );
  return { container: path.slice(0, cut), object: path.slice(cut + 1) };
}

/** `front` is the path prefix if one address serves several APIs. */
export function locationOf({ account, container, object }: ObjectAddress, front = ''): string {
  return `${front}/v1/${encodePercent(`${account}/${container}/${object}`)}`;
}
