/// <reference path="../../novnc.d.ts" />
/** A server's VNC console. */

import RFB from '@novnc/novnc';
import { useSignal } from '@preact/signals';
import { useEffect, useRef } from 'preact/hooks';
import { consoleOf, consoleSocketOf } from '../../api/consoles.ts';
import { Button } from '../../components/button.tsx';
import { report } from '../../components/toasts.tsx';
import { w } from '../../i18n/index.ts';
import { p } from '../../i18n/pages.ts';

interface ScreenProps {
  readonly id: string;
  /** A change reconnects, because a restarted server has a new console. */
  readonly status: string;
  readonly close: () => void;
}

export function ServerConsole({ id, status, close }: ScreenProps) {
  const screen = useRef<HTMLDivElement>(null);
  const connection = useRef<RFB>(undefined);
  const state = useSignal<'connecting' | 'on' | 'off'>('connecting');
  const attempt = useSignal(0);
  const connect = async (isGone: () => boolean) => {
    state.value = 'connecting';
    const address = await consoleSocketOf(id);
    if (screen.current === null || isGone()) return;
    const opened = new RFB(screen.current, address);
    opened.scaleViewport = true;
    opened.addEventListener('connect', () => {
      state.value = 'on';
      opened.focus();
    });
    opened.addEventListener('disconnect', () => {
      if (connection.current === opened) state.value = 'off';
    });
    connection.current = opened;
  };
  useEffect(() => {
    let isGone = false;
    connect(() => isGone).catch((error: unknown) => {
      state.value = 'off';
      report(error);
    });
    return () => {
      isGone = true;
      connection.current?.disconnect();
      connection.current = undefined;
    };
  }, [id, status, attempt.value]);
  return (
    <section class="card console" aria-label={p.server.console}>
      <div class="title">
        <h2>{p.server.console}</h2>
        <span role="status">{p.server.screenStates[state.value]}</span>
        <span class="actions">
          {state.value === 'off' && (
            <Button do={() => void attempt.value++}>{p.server.connectAgain}</Button>
          )}
          {state.value === 'on' && (
            <Button do={() => connection.current?.sendCtrlAltDel()}>Ctrl+Alt+Del</Button>
          )}
          <Button do={() => screen.current?.requestFullscreen()}>{p.server.wholeScreen}</Button>
          <Button do={() => openWindow(id)}>{p.server.ownWindow}</Button>
          <Button do={close}>{w.close}</Button>
        </span>
      </div>
      <div
        ref={screen}
        class="screen"
        onKeyDownCapture={({ key }) => void (keysOut.includes(key) && held.add(key))}
        onKeyUpCapture={leaveByKeys}
      />
      <small>{p.server.leaveScreen}</small>
    </section>
  );
}

/**
 * The guest gets every key, including Tab. Releasing these three keys returns focus to the page.
 */
const keysOut: readonly string[] = ['Control', 'Alt', 'Shift'];
const held = new Set<string>();

function leaveByKeys({ key, ctrlKey, altKey, shiftKey }: KeyboardEvent): void {
  if (!keysOut.includes(key) || ctrlKey || altKey || shiftKey) return;
  const wereAll = keysOut.every((one) => held.has(one));
  held.clear();
  if (!wereAll) return;
  setTimeout(() => document.querySelector<HTMLElement>('.console button')?.focus());
}

/** Opened before the address is known, as browsers allow new windows only right after a click. */
async function openWindow(id: string): Promise<void> {
  const opened = open('', '_blank');
  try {
    const url = await consoleOf(id);
    if (opened === null) location.assign(url);
    else {
      opened.opener = null;
      opened.location.replace(url);
    }
  } catch (error) {
    opened?.close();
    throw error;
  }
}
