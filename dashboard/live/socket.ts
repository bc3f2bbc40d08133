/** The websocket on which the cloud reports changes. */

import { computed, effect, signal } from '@preact/signals';
import { isLocked, sessionKey } from '../api/http.ts';
import { checkSession, currentSession } from '../api/session.ts';
import { backoffMs } from '../backoff.ts';
import { touchAll } from './collection.ts';

/** False from a lost connection until the next connection is open. */
export const isLive = signal(true);

const reconnectBackoff = { firstMs: 1_000, maxMs: 15_000 };
const shouldConnect = computed(() => currentSession.value != null && !isLocked.value);

export function listen(): void {
  let socket: WebSocket | undefined;
  let timer: ReturnType<typeof setTimeout> | undefined;
  let failures = 0;
  const open = () => {
    const scheme = location.protocol === 'https:' ? 'wss' : 'ws';
    const opened = new WebSocket(`${scheme}://${location.host}/live?session_key=${sessionKey()}`);
    socket = opened;
    opened.addEventListener('open', () => {
      failures = 0;
      isLive.value = true;
      touchAll();
    });
    opened.addEventListener('message', touchAll);
    opened.addEventListener('close', () => {
      isLive.value = false;
      if (socket !== opened) return;
      checkSession();
      timer = setTimeout(open, backoffMs(failures++, reconnectBackoff));
    });
  };
  effect(() => {
    clearTimeout(timer);
    const former = socket;
    socket = undefined;
    former?.close();
    if (shouldConnect.value) open();
  });
}
