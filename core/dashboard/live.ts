/**
 * Notifies open pages of changes over a websocket: journal events from all control planes, and the
 * writes without an event that this process has served.
 */
import type { IncomingMessage } from 'node:http';
import type { Duplex } from 'node:stream';
import type { WebSocket, WebSocketServer } from 'ws';
import { type Clock, type Logger, messageOf, type Timer } from '#common';
import type { AuditRecord, Caller } from '#core/api';
import type { Events } from '#core/journal';
import { UserShares } from './user-shares.ts';

export interface LiveUpdatesParts {
  readonly events: Pick<Events, 'list' | 'end'>;
  readonly authenticate: (token: string) => Promise<Caller | undefined>;
  readonly clock: Clock;
  readonly log: Logger;
}

export type LiveMessage =
  | { readonly event: string; readonly resource: string | null; readonly id: string | null }
  | { readonly changed: string; readonly path?: string };

interface Page {
  readonly socket: WebSocket;
  readonly token: string;
  readonly projectId: string | undefined;
  isAlive: boolean;
}

/** Above these limits a page is refused, and retries later. */
const limits = { placesMax: 1_024, userMax: 256 };
/** A page that stops reading is disconnected; it reloads its data when it reconnects. */
const unreadBytesMax = 1024 * 1024;
const pollMs = 300;
const eventsMax = 200;
const storedMs = 500;
/** The interval for detecting invalid tokens and dead connections. */
const checkMs = 20_000;

export class LiveUpdates {
  private readonly parts: LiveUpdatesParts;
  /** Loaded when the first page connects. */
  private websockets: WebSocketServer | undefined;
  private readonly pages = new Set<Page>();
  private readonly shares = new UserShares(limits);
  private cursor: string | undefined;
  private timers: Timer[] = [];
  /** Accounts with a pending notification. */
  private readonly written = new Set<string>();
  /** Counts the starts of polling, so that the timers of an earlier start stop. */
  private times = 0;
  private closed = false;

  constructor(parts: LiveUpdatesParts) {
    this.parts = parts;
  }

  async open(request: IncomingMessage, socket: Duplex, head: Buffer, token: string): Promise<void> {
    const caller = await this.parts.authenticate(token);
    const ws = await import('ws');
    if (caller === undefined || this.closed || socket.destroyed) return void socket.destroy();
    if (!this.shares.tryTake(caller))
      return void socket.end('HTTP/1.1 503 Service Unavailable\r\nConnection: close\r\n\r\n', () =>
        socket.destroy(),
      );
    socket.once('close', () => this.shares.release(caller));
    this.websockets ??= new ws.WebSocketServer({ noServer: true, maxPayload: 1_024 });
    this.websockets.handleUpgrade(request, socket, head, (websocket) => {
      const page: Page = { socket: websocket, token, projectId: caller.projectId, isAlive: true };
      this.pages.add(page);
      websocket.on('pong', () => {
        page.isAlive = true;
      });
      websocket.on('error', () => websocket.terminate());
      websocket.on('close', () => this.pages.delete(page));
      if (this.pages.size === 1) this.watch();
    });
  }

  answered({ method, status, service, path, projectId }: AuditRecord): void {
    if (method === 'GET' || status >= 400) return;
    this.broadcast({ changed: service, path }, projectId);
    // A user may have been disabled or deleted, or have lost a role.
    if (service === 'identity' && (method === 'PATCH' || method === 'DELETE'))
      this.dropRevoked().catch((error: unknown) =>
        this.parts.log.warn({ err: error }, `dashboard: ${messageOf(error)}`),
      );
  }

  /** Coalesces writes to an object store account, which may come thousands of times a second. */
  stored(account: string): void {
    if (this.pages.size === 0 || this.written.has(account)) return;
    this.written.add(account);
    this.parts.clock.after(storedMs, () => {
      this.written.delete(account);
      this.broadcast({ changed: 'object-store' }, account.replace(/^AUTH_/, ''));
    });
  }

  async dropRevoked(): Promise<void> {
    for (const { token, socket } of [...this.pages])
      if ((await this.parts.authenticate(token)) === undefined) socket.terminate();
  }

  close(): void {
    this.closed = true;
    for (const timer of this.timers) timer.cancel();
    for (const { socket } of this.pages) socket.terminate();
    this.websockets?.close();
  }

  /** Details go only to the same project. Without a project, all pages get the service name. */
  private broadcast(message: LiveMessage, projectId: string | undefined): void {
    const whole = JSON.stringify(message);
    const hint = JSON.stringify({ changed: 'changed' in message ? message.changed : 'cloud' });
    for (const { socket, projectId: own } of this.pages)
      if (socket.bufferedAmount > unreadBytesMax) socket.terminate();
      else if (projectId === undefined) socket.send(hint);
      else if (own === projectId) socket.send(whole);
  }

  /** Runs while any page is connected. */
  private watch(): void {
    this.cursor = undefined;
    for (const timer of this.timers) timer.cancel();
    this.timers = [];
    this.times++;
    this.repeat(0, pollMs, () => this.poll());
    this.repeat(1, checkMs, () => this.check());
  }

  private repeat(slot: number, everyMs: number, work: () => Promise<void>): void {
    const { times } = this;
    this.timers[slot] = this.parts.clock.after(everyMs, () => {
      if (this.pages.size === 0) return;
      work()
        .catch((error: unknown) =>
          this.parts.log.warn({ err: error }, `dashboard: ${messageOf(error)}`),
        )
        .finally(() => {
          if (!this.closed && times === this.times) this.repeat(slot, everyMs, work);
        });
    });
  }

  private async poll(): Promise<void> {
    this.cursor ??= await this.parts.events.end();
    const batch = await this.parts.events.list({ after: this.cursor, limit: eventsMax });
    for (const { type, resource, projectId, cursor } of batch) {
      this.cursor = cursor;
      const { type: kind = null, id = null } = resource ?? {};
      this.broadcast({ event: type, resource: kind, id }, projectId);
    }
  }

  private async check(): Promise<void> {
    await this.dropRevoked();
    for (const page of this.pages) {
      if (!page.isAlive) page.socket.terminate();
      page.isAlive = false;
      page.socket.ping();
    }
  }
}
