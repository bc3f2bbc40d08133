/**
 * Creating twice creates once: a POST with an `Idempotency-Key` is carried out once, however often it is sent.
 *
 *  1. A row for the key is written before the handler runs. The tries of one key take turns.
 *  2. Every transaction of the handler that inserts rows notes them in that row, by the same commit.
 *  3. The answer is stored encrypted, and every further try gets it.
 *  4. Whoever finds a row without an answer (the process died, or the handler failed half way) looks whether what was
 *     inserted is there, and answers that; only when it is not does the handler run again. What it asks of other services has keys, too
 *     (`child-keys.ts`), so it goes on with what the first try has made there.
 */
import { createHash } from 'node:crypto';
import type { Transaction } from 'kysely';
import {
  deleteRows,
  findRow,
  type InsertedRow,
  insertRows,
  type State,
  tablesOf,
  unwitnessed,
  updateRows,
  type Witness,
  witnessed,
} from '#cloud/state';
import { type Clock, isFailure, type Logger, type Random, randomHex } from '#common';
import { commonFailure } from '../failures.ts';
import type { ApiReply } from '../routes.ts';
import { withChildKeys } from './child-keys.ts';
import type { CreationTables } from './migrations.ts';

export interface KeyedRequest {
  readonly key: string;
  readonly service: string;
  readonly userId: string;
  readonly projectId: string | undefined;
  /** With the query. */
  readonly url: string;
  readonly body: unknown;
}

export interface CreationsOptions {
  readonly state: State;
  /** This process, by the same name after every start. */
  readonly owner: string;
  /** Keeps what answers say from whoever reads the database. */
  readonly sealer: {
    seal(purpose: string, text: string): string;
    open(purpose: string, sealed: string): string;
  };
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Logger;
}

/** How one request is carried out, and how what it made is found again. */
export interface Making {
  make(): Promise<ApiReply>;
  find(inserted: readonly InsertedRow[]): Promise<ApiReply | undefined>;
}

type Tx = Transaction<CreationTables>;

interface Begun {
  readonly id: string;
  readonly epoch: number;
  readonly inserted: readonly InsertedRow[];
  readonly word: string;
}

const keptUs = 72 * 3_600_000_000;
/** For so long another process believes that a silent one is still at work. */
const leaseUs = 60_000_000;
const insertedMax = 256;
const answerCharactersMax = 262_144;
const forgottenAtOnce = 100;

export class Creations {
  private readonly options: CreationsOptions;
  private readonly underWay = new Map<string, Promise<unknown>>();

  constructor(options: CreationsOptions) {
    this.options = options;
  }

  async once(request: KeyedRequest, making: Making): Promise<ApiReply> {
    if (!/^[\x21-\x7e]{1,255}$/.test(request.key)) throw commonFailure('idempotency-key-invalid');
    const { service, userId, projectId = '', url, key } = request;
    const id = digestOf([service, userId, projectId, url.split('?', 1)[0], key]);
    for (let other = this.underWay.get(id); other !== undefined; other = this.underWay.get(id))
      await other;
    const run = this.attempt(id, digestOf([url, request.body ?? null]), making);
    // Those who wait want to know that it ended, not how.
    const ended = run.then(
      () => this.underWay.delete(id),
      () => this.underWay.delete(id),
    );
    this.underWay.set(id, ended);
    return run;
  }

  private async attempt(id: string, digest: string, { make, find }: Making): Promise<ApiReply> {
    const begun = await this.begin(id, digest);
    if ('answer' in begun) return again(begun.answer);
    try {
      const found = begun.inserted.length === 0 ? undefined : await find(begun.inserted);
      const reply = found ?? (await this.carryOut(begun, make));
      if ((reply.status ?? 200) >= 400) await this.giveUp(begun);
      else await this.keep(begun, reply);
      return found === undefined ? reply : again(found);
    } catch (error) {
      await this.giveUp(begun);
      throw error;
    }
  }

  private carryOut({ id, epoch, inserted, word }: Begun, make: () => Promise<ApiReply>) {
    const rows = [...inserted];
    const noting: Witness = async (untyped, more) => {
      const now = [...rows, ...more].slice(0, insertedMax);
      const outcome = await tablesOf<CreationTables>(untyped)
        .updateTable('api_creation')
        .set({ inserted: JSON.stringify(now.map(withoutSecrets)), until_us: this.leaseEndUs() })
        .where('id', '=', id)
        .where('epoch', '=', epoch)
        .executeTakeFirst();
      // Another process has taken it over, believing this one dead.
      if (outcome.numUpdatedRows !== 1n) throw commonFailure('creation-under-way');
      this.options.state.afterCommit(untyped, () => rows.push(...more));
    };
    return withChildKeys(word, () => witnessed(noting, make));
  }

  private begin(id: string, digest: string): Promise<Begun | { readonly answer: ApiReply }> {
    const { owner, sealer, clock } = this.options;
    return this.change(async (tx) => {
      const nowUs = clock.nowUs();
      await forgetOld(tx, nowUs - keptUs);
      const known = await findRow(tx, 'api_creation', { id });
      const held = { owner, until_us: this.leaseEndUs() };
      if (known === undefined) {
        const word = this.newWord();
        const fresh = { id, request: sealer.seal(id, digest), epoch: 1, begun_at_us: nowUs, word };
        await insertRows(tx, 'api_creation', { ...fresh, ...held, inserted: '[]', answer: null });
        return { id, epoch: 1, inserted: [], word };
      }
      if (sealer.open(id, known.request) !== digest) throw commonFailure('idempotency-key-reused');
      if (known.answer !== null) return { answer: JSON.parse(sealer.open(id, known.answer)) };
      if (known.owner !== owner && known.until_us > nowUs)
        throw commonFailure('creation-under-way');
      const epoch = known.epoch + 1;
      await updateRows(tx, 'api_creation', { id }, { ...held, epoch });
      return { id, epoch, inserted: JSON.parse(known.inserted), word: known.word };
    });
  }

  /** What was made is made: when its answer cannot be kept, the next try finds it by its rows. */
  private async keep({ id, epoch }: Begun, { status, body, headers, stream }: ApiReply) {
    const answer = JSON.stringify({ status, body, headers });
    if (stream !== undefined || answer.length > answerCharactersMax) return;
    await this.quietly(() =>
      this.change((tx) =>
        tx
          .updateTable('api_creation')
          .set({ answer: this.options.sealer.seal(id, answer) })
          .where('id', '=', id)
          .where('epoch', '=', epoch)
          .execute(),
      ),
    );
  }

  /** A refused request leaves nothing behind, or else what it inserted, for the next try to look at. */
  private async giveUp({ id, epoch }: Begun): Promise<void> {
    await this.quietly(() =>
      this.change(async (tx) => {
        await deleteRows(tx, 'api_creation', { id, epoch, inserted: '[]' });
        await updateRows(tx, 'api_creation', { id, epoch }, { until_us: 0, word: this.newWord() });
      }),
    );
  }

  /** The request's own end matters more than its record, which the next try puts right. */
  private async quietly(work: () => Promise<unknown>): Promise<void> {
    try {
      await work();
    } catch (error) {
      if (!isFailure(error, 'closed'))
        this.options.log.warn(
          { err: error },
          'could not store the result of a request with an Idempotency-Key',
        );
    }
  }

  private change<T>(work: (tx: Tx) => Promise<T>): Promise<T> {
    // A request may be part of another one that has a key, too.
    return unwitnessed(() =>
      this.options.state.transaction((untyped) => work(tablesOf<CreationTables>(untyped))),
    );
  }

  private newWord(): string {
    return randomHex(this.options.random, 16);
  }

  private leaseEndUs(): number {
    return this.options.clock.nowUs() + leaseUs;
  }
}

const digestOf = (parts: readonly unknown[]): string =>
  createHash('sha256').update(JSON.stringify(parts)).digest('hex');

const again = (reply: ApiReply): ApiReply => ({
  ...reply,
  headers: { ...reply.headers, 'Idempotency-Replayed': 'true' },
});

/** Ids and names are what resources are found by. */
const withoutSecrets = (row: InsertedRow): InsertedRow =>
  Object.fromEntries(
    Object.entries(row).filter(
      ([column, value]) => /(^|_)(id|name)$/.test(column) && value.length < 256,
    ),
  );

async function forgetOld(tx: Tx, beforeUs: number): Promise<void> {
  const old = tx
    .selectFrom('api_creation')
    .select('id')
    .where('begun_at_us', '<', beforeUs)
    .limit(forgottenAtOnce);
  await tx.deleteFrom('api_creation').where('id', 'in', old).execute();
}
