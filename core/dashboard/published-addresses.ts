/**
 * The addresses that the dashboard shows. In a container or behind a tunnel, only the address that
 * the browser has used is known to work, so links to objects are then served there.
 */
import type { IncomingMessage } from 'node:http';
import { Failure } from '#common';

export interface ListenerAddresses {
  readonly s3: { readonly endpoint: string; readonly region: string };
  /** Absent while SFTP is off. */
  readonly sftp?: string | undefined;
  readonly dashboard: { readonly isWildcard: boolean; readonly port: number };
  /** Whether the operator has stated the public address of S3, and of Swift. */
  readonly isStated: { readonly s3: boolean; readonly swift: boolean };
}

export const sharedPath = '/shared/v1/';

/** Members of the session document. `origin` is the one at which the browser sees the dashboard. */
export function publishedAt({ s3, dashboard, isStated }: ListenerAddresses, origin: string) {
  const seen = URL.parse(origin);
  const isMapped = seen?.port !== String(dashboard.port);
  if (seen === null || !(isMapped || dashboard.isWildcard)) return { s3 };
  const endpoint = new URL(s3.endpoint);
  endpoint.hostname = seen.hostname;
  // Compose files publish S3 and the dashboard on adjacent ports, as 9000 and 9001.
  if (isMapped && seen.port !== '') endpoint.port = String(Number(seen.port) - 1);
  return {
    s3: isStated.s3 ? s3 : { ...s3, endpoint: endpoint.origin, isGuessed: isMapped },
    ...(!isStated.swift && { sharedUrl: `${seen.origin}${sharedPath}` }),
  };
}

/** A stored script must not count as a script of the dashboard. */
const codeDestinations = /script|style|worker|worklet/;

/** The Swift path of a link. Only its signature or a public bucket authorizes the request. */
export function sharedObjectPath({ method, headers, url = '' }: IncomingMessage): string {
  const isCode = codeDestinations.test(String(headers['sec-fetch-dest'] ?? ''));
  if ((method === 'GET' || method === 'HEAD') && !isCode)
    return `/object-store/v1/${url.slice(sharedPath.length)}`;
  const message = 'Links at this address are only for downloads. Use the address of S3 or Swift';
  throw new Failure('invalid', 'method-not-allowed', message);
}
