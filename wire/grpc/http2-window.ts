/**
 * Sets the server's HTTP/2 window, for which grpc-js 1.14 has no option. By default an upload
 * stalls for a round trip every 64 KiB. This uses private fields, and a test fails if they move.
 */
import type { Http2Session } from 'node:http2';

/** Widens the windows of the call's session. False if the session was not found. */
export function widenWindow(call: unknown, windowBytes: number): boolean {
  const session = sessionOf(call);
  if (session === undefined) return false;
  const { localWindowSize } = session.state;
  if (localWindowSize === undefined || localWindowSize < windowBytes) {
    session.settings({ initialWindowSize: windowBytes });
    session.setLocalWindowSize(windowBytes);
  }
  return true;
}

function sessionOf(call: unknown): Http2Session | undefined {
  let at: unknown = call;
  // The call holds an intercepting call, which holds the stream, which holds the session.
  for (const name of ['call', 'stream', 'session']) at = fieldOf(at, name);
  return isSession(at) ? at : undefined;
}

function fieldOf(holder: unknown, name: string): unknown {
  return typeof holder === 'object' && holder !== null ? Reflect.get(holder, name) : undefined;
}

function isSession(value: unknown): value is Http2Session {
  return (
    typeof fieldOf(value, 'setLocalWindowSize') === 'function' &&
    typeof fieldOf(value, 'settings') === 'function'
  );
}
