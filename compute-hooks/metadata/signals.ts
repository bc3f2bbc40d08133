/**
 * Guest signals: `POST …/signals/NAME` at the metadata address, which every guest can reach. The
 * port identifies the guest, so it needs no credentials and cannot impersonate another.
 */
import type { IncomingMessage } from 'node:http';
import { type Clock, type FailureKind, isFailure, messageOf } from '#common';
import type { ServerRow } from '../tables.ts';

export interface GuestSignal {
  readonly serverId: string;
  readonly projectId: string;
  readonly name: string;
  readonly body: string;
}

export type DeploymentSource = (guest: {
  readonly serverId: string;
  readonly projectId: string;
}) => Promise<string | undefined>;

export type SignalHandler = (signal: GuestSignal) => Promise<void>;

/** A signal can carry the output of a deployment script. */
const bodyBytesMax = 524_288;
/** A rate limit per guest, because every signal is stored. */
const burst = 60;
const refillMs = 10_000;

/** Statuses for a receiver's rejections. Any other failure is a server error. */
const statuses: Partial<Record<FailureKind, number>> = {
  invalid: 400,
  denied: 401,
  missing: 404,
  conflict: 409,
  busy: 503,
};

export async function readBodyText(
  request: IncomingMessage,
  bytesMax: number,
): Promise<string | undefined> {
  const chunks: Buffer[] = [];
  let bytes = 0;
  for await (const chunk of request as AsyncIterable<Buffer>) {
    bytes += chunk.length;
    if (bytes > bytesMax) return undefined;
    chunks.push(chunk);
  }
  return Buffer.concat(chunks).toString('utf8');
}

export class Signals {
  private readonly take: SignalHandler;
  private readonly clock: Clock;
  /** Server ID → when its full burst is available again. */
  private readonly busyUntilMs = new Map<string, number>();

  constructor(take: SignalHandler, clock: Clock) {
    this.take = take;
    this.clock = clock;
  }

  async answer(request: IncomingMessage, server: ServerRow, name: string) {
    if (!/^[\w.~-]{1,255}$/.test(name))
      return { status: 400, body: 'Invalid signal name. Use only letters, digits and . _ ~ -\n' };
    if (!this.isWithinRate(server.id))
      return { status: 429, body: 'Too many signals. Try again in ten seconds.\n' };
    const body = await readBodyText(request, bodyBytesMax);
    if (body === undefined)
      return {
        status: 413,
        body: `The signal is too large. Send at most ${bodyBytesMax} bytes.\n`,
      };
    try {
      await this.take({ serverId: server.id, projectId: server.project_id, name, body });
      return { status: 200, body: '' };
    } catch (error) {
      const status = isFailure(error) ? statuses[error.kind] : undefined;
      if (status === undefined) throw error;
      return { status, body: `${messageOf(error)}\n` };
    }
  }

  private isWithinRate(serverId: string): boolean {
    const nowMs = this.clock.monotonicMs();
    for (const [id, untilMs] of this.busyUntilMs) if (untilMs <= nowMs) this.busyUntilMs.delete(id);
    const untilMs = Math.max(nowMs, this.busyUntilMs.get(serverId) ?? 0) + refillMs;
    if (untilMs > nowMs + burst * refillMs) return false;
    this.busyUntilMs.set(serverId, untilMs);
    return true;
  }
}
