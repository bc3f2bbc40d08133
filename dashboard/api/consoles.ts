/** Single-use console addresses. */

import { callCompute } from './compute.ts';
import { sessionKey } from './http.ts';

export async function consoleOf(id: string): Promise<string> {
  const body = { remote_console: { protocol: 'vnc', type: 'novnc' } };
  const path = `/servers/${id}/remote-consoles`;
  return (await callCompute<{ remote_console: { url: string } }>('POST', path, body)).remote_console
    .url;
}

export async function consoleSocketOf(id: string): Promise<string> {
  // `…/vnc_auto.html?path=%3Ftoken%3D…`
  const query = new URL(await consoleOf(id)).searchParams.get('path') ?? '';
  const scheme = location.protocol === 'https:' ? 'wss' : 'ws';
  return `${scheme}://${location.host}/console${query}&session_key=${sessionKey()}`;
}
