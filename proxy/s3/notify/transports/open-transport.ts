/**
 * Gives every kind of target the same deadline and the same recovery. The library is loaded, and
 * the connection opened, on first use. After any failure the next message gets a new connection,
 * since the old connection may be silent or lead to a former leader. Messages in progress keep
 * their connection.
 */

import { type Clock, Failure, isFailure, unlessLate } from '#common';
import { clientTrust } from '#common/http/outgoing';
import { addressOf, kindOf, type TargetKind } from '../targets/address.ts';
import type { TargetDefinition } from '../targets/definition.ts';
import { closed, explained } from './failures.ts';
import { inOwnThread } from './own-thread.ts';
import type { Connect, Connection, Transport } from './transport.ts';

const libraries: Readonly<Record<TargetKind, () => Promise<{ readonly connect: Connect }>>> = {
  webhook: () => import('./webhook.ts'),
  redis: () => import('./redis.ts'),
  kafka: () => import('./kafka.ts'),
  nats: () => import('./nats.ts'),
  amqp: () => import('./amqp.ts'),
  mqtt: () => import('./mqtt.ts'),
};

const closeMs = 1_000;

export const openTransport = (definition: TargetDefinition, clock: Clock): Transport =>
  kindOf(definition.url) === 'kafka' ? inOwnThread(definition) : inThisThread(definition, clock);

export function inThisThread(definition: TargetDefinition, clock: Clock): Transport {
  const sessions = new Set<Session>();
  let current: Session | undefined;
  let isClosed = false;
  const within = async (work: (connection: Connection) => Promise<void> | undefined) => {
    // Loading a library is no part of the receiver's time.
    const { connect } = await libraries[kindOf(definition.url)]();
    if (isClosed) throw closed();
    if (current?.isRetired !== false) current = new Session(connect, definition, clock);
    const session = current;
    sessions.add(session);
    try {
      await session.run(work);
    } catch (error) {
      throw explained(error, definition);
    } finally {
      for (const one of sessions) if (one.isRetired && one.isIdle) void end(one);
    }
  };
  const end = (session: Session) => {
    sessions.delete(session);
    return session.close();
  };
  return {
    send: (document, key) => within((connection) => connection.publish(document, key)),
    check: () => within((connection) => connection.probe?.()),
    close: async () => {
      isClosed = true;
      await Promise.all([...sessions].map(end));
    },
  };
}

/** One connection, and the messages that wait on it. */
class Session {
  isRetired = false;
  private readonly clock: Clock;
  private readonly timeoutMs: number;
  private readonly connection: Promise<Connection>;
  private readonly waiting = new Set<(error: unknown) => void>();
  private readonly ending = new AbortController();

  constructor(connect: Connect, definition: TargetDefinition, clock: Clock) {
    this.clock = clock;
    this.timeoutMs = definition.timeoutMs;
    const address = addressOf(definition.url);
    const tls = address.isSecure ? clientTrust(definition) : undefined;
    const lost = (error: unknown) => this.fail(error);
    this.connection = connect({ ...definition, ...address, tls, lost, signal: this.ending.signal });
  }

  get isIdle(): boolean {
    return this.waiting.size === 0;
  }

  async run(work: (connection: Connection) => Promise<void> | undefined): Promise<void> {
    const { promise, resolve, reject } = Promise.withResolvers<void>();
    const timer = this.clock.after(this.timeoutMs, () => {
      const message = `The receiver timed out: no confirmation within ${this.timeoutMs / 1000} s`;
      reject(new Failure('unreachable', 'target-timeout', message));
    });
    this.waiting.add(reject);
    this.connection.then(work).then(resolve, reject);
    try {
      await promise;
    } catch (error) {
      // A webhook that answers has a working connection.
      if (!isFailure(error) || error.code !== 'webhook-refused') this.isRetired = true;
      throw error;
    } finally {
      timer.cancel();
      this.waiting.delete(reject);
    }
  }

  async close(): Promise<void> {
    this.fail(closed());
    // The senders have got the failure of a connection that did not open, or is broken.
    const closing = this.connection.then((open) => open.close()).catch(() => undefined);
    await unlessLate(this.clock, closeMs, closing);
    this.ending.abort();
  }

  private fail(error: unknown): void {
    this.isRetired = true;
    for (const reject of this.waiting) reject(error);
  }
}
