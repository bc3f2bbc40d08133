/** Mixed object load with a model of the valid contents of each name after a crash. */

import { createHash } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { type Random, seededRandom } from '#common';
import { request } from '#common/testing/http';
import type { SwiftSession } from '../support/cloud.ts';

/** MD5 of a body, or `absent`. */
type Content = string;

interface Known {
  /** The last acknowledged content. */
  settled: Content;
  /**
   * Unanswered writes, oldest first. Each may take effect at any later time, even after reads of
   * the settled content, until a newer write does.
   */
  possible: Content[];
}

const absent: Content = 'absent';
const sizes = [0, 1, 100, 4096, 16_384, 65_536, 70_000, 1_048_576, 1_500_000];

export class ObjectLoad {
  private readonly names = new Map<string, Known>();
  private readonly random: Random;
  private readonly container: string;
  acknowledged = 0;
  /** Pause after each acknowledged write, for load that only accompanies a long wait. */
  restMs = 0;
  /** Writes that returned 503. Until the retry succeeds, either content is valid. */
  refused = 0;

  private readonly mayRefuse: boolean;

  /** `mayRefuse` accepts 503 responses, for tests that stop machines. */
  constructor(container: string, seed: number, mayRefuse = false) {
    this.container = container;
    this.mayRefuse = mayRefuse;
    this.random = seededRandom(seed);
  }

  /** Runs `width` clients until the server exits or `signal` aborts. */
  async run(session: SwiftSession, width: number, signal: AbortSignal): Promise<void> {
    const lanes = Array.from({ length: width }, (_, lane) => this.lane(session, lane, signal));
    await Promise.all(lanes);
  }

  // Lanes have disjoint names, so that a name never has two writes in flight.
  private async lane(session: SwiftSession, lane: number, signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      const name = `lane-${lane}/ö ${this.random.below(60)}`;
      const known = this.names.get(name) ?? { settled: absent, possible: [] };
      this.names.set(name, known);
      const remove = known.settled !== absent && this.random.below(5) === 0;
      const body = this.random.bytes(sizes[this.random.below(sizes.length)] ?? 0);
      const next = remove ? absent : createHash('md5').update(body).digest('hex');
      known.possible.push(next);
      try {
        const status = await this.send(session, name, remove ? undefined : body);
        if (status === 503 && this.mayRefuse) {
          this.refused++;
          continue;
        }
        if (status >= 300 && !(remove && status === 404))
          throw new Error(`unexpected status ${status} for ${name}`);
      } catch (error) {
        if (isDisconnect(error)) return;
        throw error;
      }
      known.settled = next;
      known.possible = [];
      this.acknowledged++;
      if (this.restMs > 0) await sleep(this.restMs);
    }
  }

  private async send(
    session: SwiftSession,
    name: string,
    body: Buffer | undefined,
  ): Promise<number> {
    const url = `${session.url}/${this.container}/${encodeURIComponent(name)}`;
    const headers = { 'x-auth-token': session.token };
    const method = body === undefined ? 'DELETE' : 'PUT';
    const answer = await request(url, {
      method,
      headers,
      ...(body === undefined ? {} : { body }),
    });
    await answer.body.dump();
    return answer.statusCode;
  }

  /** Returns the names whose content or listing entry is wrong after a restart. */
  async check(session: SwiftSession): Promise<string[]> {
    const wrong: string[] = [];
    for (const [name, known] of this.names) {
      const actual = await this.read(session, name);
      const right = accept(known, actual);
      if (!right) wrong.push(`${name}: found ${actual}, expected ${known.settled}`);
    }
    const listed = await this.list(session);
    for (const [name, known] of this.names) {
      const actual = listed.get(name) ?? absent;
      const right = accept(known, actual);
      if (!right) wrong.push(`${name}: listed as ${actual}, reads as ${known.settled}`);
    }
    for (const name of listed.keys()) {
      if (!this.names.has(name)) wrong.push(`${name}: listed, never written`);
    }
    return wrong;
  }

  private async read(session: SwiftSession, name: string): Promise<Content> {
    const url = `${session.url}/${this.container}/${encodeURIComponent(name)}`;
    const answer = await request(url, {
      headers: { 'x-auth-token': session.token },
    });
    const body = Buffer.from(await answer.body.arrayBuffer());
    if (answer.statusCode === 404) return absent;
    if (answer.statusCode !== 200) return `status ${answer.statusCode}`;
    const digest = createHash('md5').update(body).digest('hex');
    return answer.headers.etag === digest ? digest : `etag ${answer.headers.etag} over ${digest}`;
  }

  private async list(session: SwiftSession): Promise<Map<string, Content>> {
    const answer = await request(`${session.url}/${this.container}?format=json&limit=10000`, {
      headers: { 'x-auth-token': session.token },
    });
    const rows = (await answer.body.json()) as { name: string; hash: string }[];
    return new Map(rows.map((row) => [row.name, row.hash]));
  }
}

/** Later reads must return this content or a newer one. */
function accept(known: Known, actual: Content): boolean {
  if (actual === known.settled) return true;
  const at = known.possible.lastIndexOf(actual);
  if (at < 0) return false;
  known.settled = actual;
  known.possible = known.possible.slice(at + 1);
  return true;
}

/** Whether the connection broke, as it does when the server is killed. */
function isDisconnect(error: unknown): boolean {
  const code = error instanceof Error && 'code' in error ? String(error.code) : '';
  return [
    'ECONNRESET',
    'ECONNREFUSED',
    'EPIPE',
    'UND_ERR_SOCKET',
    'UND_ERR_CLOSED',
    'UND_ERR_DESTROYED',
  ].includes(code);
}
