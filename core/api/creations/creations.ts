/**
 * Idempotent creation: a POST with an `Idempotency-Key` is executed at most once.
 *
 *  1. A row for the key is written before the handler runs. Attempts with one key are serialized.
 *  2. Each transaction of the handler records its inserted rows in that row, in the same commit.
 *  3. The response is stored encrypted, and replayed to every retry.
 *  4. A retry that finds no response (after a crash or a failure) looks up the inserted resources
 *     and returns them. The handler runs again only if no such resource exists. Its calls to other
 *     services have keys too (`child-keys.ts`), so it reuses what the first attempt created there.
 */
import { createHash } from 'node:crypto';
import type { Transaction } from 'kysely';
import { type Clock, isFailure, isRecent, type Logger, type Random, randomHex } from '#common';
import {
  deleteRows,
  findRow,
  type InsertedRow,
  type InsertObserver,
  insertRows,
  observeInserts,
  type State,
  tablesOf,
  updateRows,
  withoutInsertObserver,
} from '#core/state';
import { commonFailure } from '../failures.ts';
import type { ApiReply } from '../routes.ts';
import { withChildKeys } from './child-keys.ts';
import type { CreationTables } from './migrations.ts';

export interface KeyedRequest {
  readonly key: string;
  readonly service: string;
  readonly userId: string;
  readonly projectId: string | undefined;
  /** Includes the query string. */
  readonly url: string;
  readonly body: unknown;
}

export interface CreationsOptions {
  readonly state: State;
  /** The name of this process, stable across restarts. */
  readonly owner: string;
  readonly sealer: {
    seal(purpose: string, text: string): string;
    open(purpose: string, sealed: string): string;
  };
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Logger;
}

/** How to execute a request, and how to find what an earlier attempt created. */
export interface CreationHandlers {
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

const retentionUs = 72 * 3_600_000_000;
/** How long other processes assume that an unresponsive owner is still working. */
const leaseUs = 60_000_000;
const insertedMax = 256;
const answerCharactersMax = 262_144;
const pruneRowsMax = 100;

export class Creations {
  private readonly options: CreationsOptions;
  private readonly inFlight = new Map<string, Promise<unknown>>();

  constructor(options: CreationsOptions) {
    this.options = options;
  }

  async once(request: KeyedRequest, handlers: CreationHandlers): Promise<ApiReply> {
    if (!/^[\x21-\x7e]{1,255}$/.test(request.key)) throw commonFailure('idempotency-key-invalid');
    const { service, userId, projectId = '', url, key } = request;
    const id = digestOf([service, userId, projectId, url.split('?', 1)[0], key]);
    for (let other = this.inFlight.get(id); other !== undefined; other = this.inFlight.get(id))
      await other;
    const run = this.attempt(id, digestOf([url, request.body ?? null]), handlers);
    // Waiters need only the completion, not the result.
    const ended = run.then(
      () => this.inFlight.delete(id),
      () => this.inFlight.delete(id),
    );
    this.inFlight.set(id, ended);
    return run;
  }

  private async attempt(
    id: string,
    digest: string,
    { make, find }: CreationHandlers,
  ): Promise<ApiReply> {
    const begun = await this.begin(id, digest);
    if ('answer' in begun) return asReplay(begun.answer);
    try {
      const recovered = begun.inserted.length === 0 ? undefined : await find(begun.inserted);
      const reply = recovered ?? (await this.execute(begun, make));
      if ((reply.status ?? 200) >= 400) await this.giveUp(begun);
      else await this.keep(begun, reply);
      return recovered === undefined ? reply : asReplay(recovered);
    } catch (error) {
      await this.giveUp(begun);
      throw error;
    }
  }

  private execute({ id, epoch, inserted, word }: Begun, make: () => Promise<ApiReply>) {
    const rows = [...inserted];
    const recordInserts: InsertObserver = async (untyped, more) => {
      const now = [...rows, ...more].slice(0, insertedMax);
      const outcome = await tablesOf<CreationTables>(untyped)
        .updateTable('api_creation')
        .set({ inserted: JSON.stringify(now.map(withoutSecrets)), until_us: this.leaseEndUs() })
        .where('id', '=', id)
        .where('epoch', '=', epoch)
        .executeTakeFirst();
      // Another process took the request over after the lease expired.
      if (outcome.numUpdatedRows !== 1n) throw commonFailure('creation-under-way');
      this.options.state.afterCommit(untyped, () => rows.push(...more));
    };
    return withChildKeys(word, () => observeInserts(recordInserts, make));
  }

  private begin(id: string, digest: string): Promise<Begun | { readonly answer: ApiReply }> {
    const { owner, sealer, clock } = this.options;
    return this.change(async (tx) => {
      const nowUs = clock.latestUs();
      await pruneExpired(tx, clock.earliestUs() - retentionUs);
      const known = await findRow(tx, 'api_creation', { id });
      const held = { owner, until_us: this.leaseEndUs() };
      if (known === undefined) {
        const seed = this.newSeed();
        const fresh = {
          id,
          request: sealer.seal(id, digest),
          epoch: 1,
          begun_at_us: nowUs,
          word: seed,
        };
        await insertRows(tx, 'api_creation', { ...fresh, ...held, inserted: '[]', answer: null });
        return { id, epoch: 1, inserted: [], word: seed };
      }
      if (sealer.open(id, known.request) !== digest) throw commonFailure('idempotency-key-reused');
      if (known.answer !== null) return { answer: JSON.parse(sealer.open(id, known.answer)) };
      if (known.owner !== owner && isRecent(clock, known.until_us - leaseUs, leaseUs))
        throw commonFailure('creation-under-way');
      const epoch = known.epoch + 1;
      await updateRows(tx, 'api_creation', { id }, { ...held, epoch });
      return { id, epoch, inserted: JSON.parse(known.inserted), word: known.word };
    });
  }

  /** A failure here is harmless: a retry finds the resource through the inserted rows. */
  private async keep({ id, epoch }: Begun, { status, body, headers, stream }: ApiReply) {
    const answer = JSON.stringify({ status, body, headers });
    if (stream !== undefined || answer.length > answerCharactersMax) return;
    await this.quietly(() =>
      this.change((tx) =>
        updateRows(
          tx,
          'api_creation',
          { id, epoch },
          { answer: this.options.sealer.seal(id, answer) },
        ),
      ),
    );
  }

  /** Deletes the record of a failed request, unless it lists inserted rows for a retry to check. */
  private async giveUp({ id, epoch }: Begun): Promise<void> {
    await this.quietly(() =>
      this.change(async (tx) => {
        await deleteRows(tx, 'api_creation', { id, epoch, inserted: '[]' });
        await updateRows(tx, 'api_creation', { id, epoch }, { until_us: 0, word: this.newSeed() });
      }),
    );
  }

  /** A failure to update the record must not fail the request; a retry corrects the record. */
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
    // The request may be nested in another keyed request.
    return withoutInsertObserver(() =>
      this.options.state.transaction((untyped) => work(tablesOf<CreationTables>(untyped))),
    );
  }

  private newSeed(): string {
    return randomHex(this.options.random, 16);
  }

  private leaseEndUs(): number {
    return this.options.clock.latestUs() + leaseUs;
  }
}

const digestOf = (parts: readonly unknown[]): string =>
  createHash('sha256').update(JSON.stringify(parts)).digest('hex');

const asReplay = (reply: ApiReply): ApiReply => ({
  ...reply,
  headers: { ...reply.headers, 'Idempotency-Replayed': 'true' },
});

/** Only IDs and names are needed to find resources. */
const withoutSecrets = (row: InsertedRow): InsertedRow =>
  Object.fromEntries(
    Object.entries(row).filter(
      ([column, value]) => /(^|_)(id|name)$/.test(column) && value.length < 256,
    ),
  );

async function pruneExpired(tx: Tx, beforeUs: number): Promise<void> {
  const old = tx
    .selectFrom('api_creation')
    .select('id')
    .where('begun_at_us', '<', beforeUs)
    .limit(pruneRowsMax);
  await tx.deleteFrom('api_creation').where('id', 'in', old).execute();
}
