/**
 * The console proxy under `/compute-console`.
 *
 *  1. A client requests a console from the compute API, and gets a URL with a token.
 *  2. The noVNC page at that URL, or any other client, opens a WebSocket with the token.
 *  3. The token is consumed, and raw RFB or serial bytes are relayed until one side closes.
 */
import type { IncomingMessage } from 'node:http';
import { type Duplex, pipeline } from 'node:stream';
import { createWebSocketStream, type WebSocket, WebSocketServer } from 'ws';
import { type Failure, isFailure, messageOf, Shares } from '#common';
import type { ComputeCore } from '../core.ts';
import { findServer } from '../rows.ts';
import { consoleDevice } from './kinds.ts';
import { consumeConsoleToken } from './tokens.ts';

const frameBytesMax = 1024 * 1024;
/** Pings detect a client that vanished without closing. */
const pingMs = 30_000;

type Refusal = readonly [status: number, words: string];
const refusals = {
  foreign: [403, 'Forbidden'],
  token: [403, 'Forbidden'],
  full: [503, 'Service Unavailable'],
  off: [409, 'Conflict'],
} as const satisfies Record<string, Refusal>;

export class ConsoleProxy {
  private readonly core: ComputeCore;
  private readonly websockets = new WebSocketServer({
    noServer: true,
    maxPayload: frameBytesMax,
    perMessageDeflate: false,
    // Only older clients offer a subprotocol.
    handleProtocols: (offered) => (offered.has('binary') ? 'binary' : false),
  });
  private readonly open = new Map<WebSocket, string | null>();
  /** A server has one serial connection; a new one replaces it. */
  private readonly lines = new Map<string, WebSocket>();
  private readonly shares: Shares;

  private readonly unfollow: () => void;

  constructor(core: ComputeCore) {
    this.core = core;
    this.shares = new Shares(core.settings.consolesMax);
    this.unfollow = core.standings.onRevoked(() => void this.endRevoked());
  }

  private async endRevoked(): Promise<void> {
    for (const [websocket, grant] of this.open) await this.endIfRevoked(websocket, grant);
  }

  private async endIfRevoked(websocket: WebSocket, grant: string | null): Promise<void> {
    try {
      if (await this.isAuthorized(grant)) return;
    } catch (error) {
      // Access is denied if it cannot be checked.
      this.core.log.warn({ err: error }, `could not check console access: ${messageOf(error)}`);
    }
    websocket.close(4003, 'console access was revoked');
  }

  private async isAuthorized(grant: string | null): Promise<boolean> {
    return grant === null || (await this.core.standings.isStillAuthorized(grant));
  }

  upgrade(request: IncomingMessage, socket: Duplex, head: Buffer): void {
    this.begin(request, socket, head).catch((error: unknown) => {
      this.core.log.warn({ err: error }, `a console connection failed: ${messageOf(error)}`);
      socket.destroy();
    });
  }

  private async begin(request: IncomingMessage, socket: Duplex, head: Buffer): Promise<void> {
    if (isForeign(request)) return refuse(socket, refusals.foreign);
    // Checked before the token is consumed.
    if (this.shares.inUse >= this.shares.placesMax) return refuse(socket, refusals.full);
    const guest = await this.reach(tokenOf(request), socket);
    if ('refusal' in guest) return refuse(socket, guest.refusal);
    let joined = false;
    this.websockets.handleUpgrade(request, socket, head, (websocket) => {
      joined = true;
      this.join(websocket, guest);
    });
    // The library rejects an invalid handshake without calling back.
    if (!joined) guest.stream.destroy();
  }

  /** Holds one of the project's connection slots while `socket` is open. */
  private async reach(
    token: string,
    socket: Duplex,
  ): Promise<Reached | { readonly refusal: Refusal }> {
    const row = token === '' ? undefined : await consumeConsoleToken(this.core, token);
    const server = row === undefined ? undefined : await findServer(this.core.db, row.server_id);
    if (row === undefined || server === undefined || server.host === null)
      return { refusal: refusals.token };
    if (!(await this.isAuthorized(row.standing))) return { refusal: refusals.token };
    if (socket.destroyed || !this.shares.tryTake(server.project_id))
      return { refusal: refusals.full };
    socket.once('close', () => this.shares.release(server.project_id));
    const what = consoleDevice(row.kind);
    if (what === 'serial') this.lines.get(server.id)?.close(4001, 'taken over');
    try {
      const stream = await this.core.host(server.host).hypervisor.open(server.id, what);
      return { stream, serverId: server.id, what, standing: row.standing };
    } catch (error) {
      if (!isFailure(error) || error.kind === 'bug') throw error;
      this.core.log.info(
        { server: server.id },
        `could not open a console: ${(error as Failure).message}`,
      );
      return { refusal: refusals.off };
    }
  }

  private join(websocket: WebSocket, { stream, serverId, what, standing }: Reached): void {
    this.open.set(websocket, standing);
    if (what === 'serial') this.lines.set(serverId, websocket);
    // Access may have been revoked while connecting.
    void this.endIfRevoked(websocket, standing);
    const outside = createWebSocketStream(websocket);
    const beat = this.keepAlive(websocket);
    websocket.once('close', () => {
      beat.stop();
      this.open.delete(websocket);
      if (this.lines.get(serverId) === websocket) this.lines.delete(serverId);
      stream.destroy();
    });
    stream.once('close', () => websocket.close());
    pipeline(stream, outside, stream, () => stream.destroy());
  }

  private keepAlive(websocket: WebSocket): { stop(): void } {
    const { clock } = this.core;
    let answered = true;
    websocket.on('pong', () => {
      answered = true;
    });
    const schedulePing = (): { cancel(): void } =>
      clock.after(pingMs, () => {
        if (!answered) return websocket.terminate();
        answered = false;
        websocket.ping();
        timer = schedulePing();
      });
    let timer = schedulePing();
    return { stop: () => timer.cancel() };
  }

  close(): void {
    this.unfollow();
    for (const websocket of this.open.keys()) websocket.terminate();
    this.websockets.close();
  }
}

interface Reached {
  readonly stream: Duplex;
  readonly serverId: string;
  readonly what: 'screen' | 'serial';
  readonly standing: string | null;
}

/** Prevents cross-site use of the browser's cookie. Non-browser clients send no origin. */
function isForeign({ headers }: IncomingMessage): boolean {
  const { origin, host } = headers;
  if (origin === undefined) return false;
  return !URL.canParse(origin) || new URL(origin).host !== host;
}

function tokenOf({ url = '', headers }: IncomingMessage): string {
  const inQuery = URL.parse(url, 'http://localhost')?.searchParams.get('token');
  const inCookie = /(?:^|;\s*)token=([0-9a-f-]{36})(?:;|$)/.exec(headers.cookie ?? '')?.[1];
  return (inQuery ?? inCookie ?? '').slice(0, 64);
}

function refuse(socket: Duplex, [status, message]: Refusal): void {
  socket.end(
    `HTTP/1.1 ${status} ${message}\r\nConnection: close\r\nContent-Length: 0\r\n\r\n`,
    () => socket.destroy(),
  );
}
