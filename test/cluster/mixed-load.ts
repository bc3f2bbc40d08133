/**
 * Concurrent Swift and S3 clients with a model of the valid contents of each name. No read may
 * return bytes that were never written or are stale, and no acknowledged write may be lost. A
 * violation is reported with the name's history.
 */

import { createHash } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { type Random, seededRandom, systemClock, unlessLate } from '#common';
import { fetch } from '#common/testing/http';
import { S3Client, type S3Keys } from '../support/s3-client.ts';

const absent = 'absent';
const sizesByDefault = [1, 100, 4096, 16_385, 70_000, 1_200_000];
const answerMsMax = 60_000;
const rememberedMax = 30;

interface Known {
  readonly path: string;
  readonly isSwift: boolean;
  settled: string;
  possible: string[];
  readonly history: string[];
}

interface Answer {
  readonly status: number;
  readonly body: Buffer;
}

export interface Session {
  readonly url: string;
  readonly token: string;
  readonly s3: string;
  readonly keys: S3Keys;
  /** Gets a new token after a 401, as Swift's clients do. Without it, a 401 is a violation. */
  readonly logIn?: () => Promise<string>;
}

export interface LoadOptions {
  readonly sizes?: readonly number[];
  readonly namesPerClient?: number;
  readonly restMs?: number;
  /** After storing this much, it writes only the first of the `sizes`, however long it runs. */
  readonly storedBytesMax?: number;
}

export class MixedLoad {
  readonly wrong: string[] = [];
  acknowledged = 0;
  answered = 0;
  /** Requests that got a 5xx status or no response. */
  readonly refused: string[] = [];
  private storedBytes = 0;
  private session: Session;
  private readonly options: Required<LoadOptions>;
  private s3: S3Client;
  private readonly names = new Map<string, Known>();
  private readonly startedMs = performance.now();

  constructor(session: Session, options: LoadOptions = {}) {
    this.session = session;
    this.options = {
      sizes: sizesByDefault,
      namesPerClient: 20,
      restMs: 20,
      storedBytesMax: Infinity,
      ...options,
    };
    this.s3 = new S3Client(session.s3, session.keys, { pooled: true });
  }

  close(): void {
    this.s3.close();
  }

  /** For a cloud that has a new address. The load must not be running. */
  moveTo(session: Session): void {
    this.close();
    this.session = session;
    this.s3 = new S3Client(session.s3, session.keys, { pooled: true });
  }

  async prepare(): Promise<void> {
    const headers = { 'x-auth-token': this.session.token };
    for (const name of ['swift', 'strict'])
      await fetch(`${this.session.url}/${name}`, { method: 'PUT', headers });
  }

  /** Runs `width` clients with disjoint names until `signal` aborts. */
  async run(width: number, signal: AbortSignal): Promise<void> {
    const lanes = Array.from({ length: width }, (_, lane) => this.lane(lane, signal));
    await Promise.all(lanes);
  }

  private async lane(lane: number, signal: AbortSignal): Promise<void> {
    const random = seededRandom(lane + 1);
    while (!signal.aborted) {
      const known = this.known(lane, random);
      if (random.below(3) === 0) await this.verify(known);
      else await this.change(known, random);
      await sleep(this.options.restMs);
    }
  }

  private known(lane: number, random: Random): Known {
    const name = `lane-${lane}-${random.below(this.options.namesPerClient)}`;
    const isSwift = lane % 2 === 0;
    const path = `/${isSwift ? 'swift' : 'strict'}/${name}`;
    const known = this.names.get(path) ?? {
      path,
      isSwift,
      settled: absent,
      possible: [],
      history: [],
    };
    this.names.set(path, known);
    return known;
  }

  private async send(known: Known, method: string, body?: Buffer): Promise<Answer | undefined> {
    const beganMs = performance.now();
    let lastResponse = 'none';
    try {
      let answer = await this.request(known, method, body);
      if (answer.status === 401 && this.session.logIn !== undefined) {
        this.session = { ...this.session, token: await this.session.logIn() };
        answer = await this.request(known, method, body);
      }
      lastResponse = String(answer.status);
      this.answered += 1;
      if (answer.status >= 500) this.refused.push(`${method} ${known.path} ${answer.status}`);
      return answer;
    } catch (error) {
      // The API node was killed or has not started yet.
      if (!(error instanceof Error)) throw error;
      lastResponse = error.message;
      this.refused.push(`${method} ${known.path} ${lastResponse}`);
      await sleep(100);
      return undefined;
    } finally {
      const ms = Math.round(performance.now() - beganMs);
      const at = Math.round(beganMs - this.startedMs);
      known.history.push(
        `${at}+${ms}ms ${method} ${body === undefined ? '' : digestOf(body)} → ${lastResponse}`,
      );
      if (known.history.length > rememberedMax) known.history.shift();
    }
  }

  private async request(known: Known, method: string, body?: Buffer): Promise<Answer> {
    if (known.isSwift) {
      const answer = await fetch(`${this.session.url}${known.path}`, {
        method,
        headers: { 'x-auth-token': this.session.token },
        signal: AbortSignal.timeout(answerMsMax),
        ...(body && { body: new Uint8Array(body) }),
      });
      return { status: answer.status, body: Buffer.from(await answer.arrayBuffer()) };
    }
    const sent = this.s3.send({ method, path: known.path, ...(body && { body }) });
    const answer = await unlessLate(systemClock, answerMsMax, sent);
    if (answer === undefined) throw new Error('no answer in time');
    return answer;
  }

  private async change(known: Known, random: Random): Promise<void> {
    const { sizes: all, storedBytesMax } = this.options;
    const sizes = this.storedBytes < storedBytesMax ? all : all.slice(0, 1);
    const isDelete = random.below(5) === 0;
    const body = random.bytes(sizes[random.below(sizes.length)] ?? 1);
    const next = isDelete ? absent : digestOf(body);
    known.possible.push(next);
    const answer = await (isDelete ? this.send(known, 'DELETE') : this.send(known, 'PUT', body));
    if (answer === undefined || answer.status >= 500) return;
    if (answer.status >= 300 && !(isDelete && answer.status === 404)) {
      this.blame(known, `status ${answer.status}`);
      return;
    }
    this.acknowledged += 1;
    if (!isDelete) this.storedBytes += body.length;
    known.settled = next;
    known.possible = [];
  }

  private async read(known: Known): Promise<string | undefined> {
    const answer = await this.send(known, 'GET');
    if (answer?.status === 404) return absent;
    if (answer?.status === 200) return digestOf(answer.body);
    return undefined;
  }

  private async verify(known: Known): Promise<void> {
    const content = await this.read(known);
    if (content === undefined) return;
    const isFresh = content === known.settled || known.possible.includes(content);
    if (!isFresh) this.blame(known, `found ${content}, expected ${known.settled}`);
  }

  /** Returns the violations. Call it after the cluster has recovered. */
  async check(): Promise<readonly string[]> {
    for (const known of this.names.values()) {
      const content = await this.read(known);
      if (content !== known.settled && (content === undefined || !known.possible.includes(content)))
        this.blame(known, `in the end ${content}, expected ${known.settled}`);
    }
    return this.wrong;
  }

  private blame(known: Known, what: string): void {
    this.wrong.push(`${known.path}: ${what}\n  ${known.history.join('\n  ')}`);
  }
}

const digestOf = (body: Buffer): string => createHash('md5').update(body).digest('hex');
