/** The connection pool behind Kysely: bounded waits, deadlines and prepared statements. */
import { createHash } from 'node:crypto';
import type { PostgresPool, PostgresPoolClient } from 'kysely';
import pg from 'pg';
import { Failure, Gate, type Logger, systemClock } from '#common';
import { stateClosed } from '../engine.ts';
import { enterInTime, sessionLimitsSql, silenceLimitMs } from './deadlines.ts';
import {
  connectionFailure,
  isStalePlan,
  readOnlyCode,
  statementFailure,
  unreplicatedCommit,
} from './failures.ts';

export interface PoolOptions {
  readonly url: string;
  readonly connectionsMax: number;
  readonly waitingMax: number;
  /** The limit for a statement, and for a transaction's pause between two statements. */
  readonly timeoutMs: number;
  readonly log: Logger;
  /** Called before a connection is taken; may throw. */
  connecting(): void;
}

// Enough for all fixed statements. Dynamic filters beyond that are planned each time.
const preparedMax = 500;

/** The event feed needs pg_current_xact_id(). */
const versionMin = 13;

const int8 = 20;
const numeric = 1700;

export const postgresTypeParsers = {
  getTypeParser(id: number, format?: 'text' | 'binary') {
    // A sum of integers is `numeric`. Times after the year 2255 lose precision as numbers.
    if (id === int8 || id === numeric) return Number;
    return format === 'binary'
      ? pg.types.getTypeParser(id, 'binary')
      : pg.types.getTypeParser(id, 'text');
  },
};

export class ConnectionPool implements PostgresPool {
  readonly options = {};
  private readonly config: PoolOptions;
  private readonly pool: pg.Pool;
  private readonly gate: Gate;
  private readonly statementNames = new Map<string, string>();
  /** Rises after a failover or a migration, which retires older connections and statements. */
  private generation = 0;
  private ended: Promise<void> | undefined;
  private readonly generations = new WeakMap<pg.PoolClient, number>();
  private readonly unreplicated = new WeakSet<pg.PoolClient>();

  constructor(config: PoolOptions) {
    this.config = config;
    const { url, connectionsMax, waitingMax, timeoutMs, log } = config;
    this.gate = new Gate({ name: 'state', inFlightMax: connectionsMax, waitingMax });
    this.pool = new pg.Pool({
      connectionString: url,
      max: connectionsMax,
      connectionTimeoutMillis: silenceLimitMs(timeoutMs),
      // Expires before the server's idle_session_timeout.
      idleTimeoutMillis: timeoutMs,
      application_name: 'pileus',
      keepAlive: true,
      keepAliveInitialDelayMillis: 10_000,
      types: postgresTypeParsers,
    });
    this.pool.on('error', (error) =>
      log.warn({ reason: error.message }, 'lost an idle PostgreSQL connection'),
    );
  }

  end(): Promise<void> {
    this.ended ??= this.pool.end();
    return this.ended;
  }

  async connect(): Promise<PostgresPoolClient> {
    this.config.connecting();
    await enterInTime(this.gate, this.config.timeoutMs);
    try {
      const client = await this.checkOut();
      return {
        // biome-ignore lint/suspicious/noExplicitAny: Kysely's interface covers cursors too, which are not used.
        query: ((sql: string, parameters: readonly unknown[]): Promise<any> =>
          this.query(client, sql, parameters)) as PostgresPoolClient['query'],
        release: (destroy) => {
          client.release(destroy);
          this.gate.leave();
        },
      };
    } catch (error) {
      this.gate.leave();
      throw connectionFailure(error);
    }
  }

  private async checkOut(): Promise<pg.PoolClient> {
    for (;;) {
      if (this.ended !== undefined) throw stateClosed();
      const client = await this.pool.connect();
      const generation = this.generations.get(client);
      if (generation === this.generation) return client;
      if (generation === undefined) return this.setUp(client);
      client.release(true);
      client.connection.stream.destroy();
    }
  }

  private async setUp(client: pg.PoolClient): Promise<pg.PoolClient> {
    this.generations.set(client, this.generation);
    // The current or the next statement reports the error.
    client.on('error', () => {});
    // A COMMIT whose wait for a standby is cancelled reports success with this warning, although a
    // failover would lose it.
    client.on('notice', ({ routine }) => {
      if (routine === 'SyncRepWaitForLSN') this.unreplicated.add(client);
    });
    try {
      const { rows } = await this.query(client, 'show server_version', []);
      const version = Number.parseInt(rows[0].server_version, 10);
      if (version < versionMin)
        throw new Failure(
          'invalid',
          'state-unsupported',
          `PostgreSQL ${version} is not supported. Upgrade the server to version ${versionMin} or later`,
        );
      await this.query(client, sessionLimitsSql(this.config.timeoutMs), []);
      return client;
    } catch (error) {
      client.release(true);
      throw error;
    }
  }

  private async query(
    client: pg.PoolClient,
    text: string,
    parameters: readonly unknown[],
  ): Promise<pg.QueryResult> {
    const values = parameters.map((value) => (typeof value === 'boolean' ? Number(value) : value));
    const name = this.statementName(text);
    const isInTransaction = client.getTransactionStatus() !== 'I';
    const limitMs = silenceLimitMs(this.config.timeoutMs);
    const deadline = systemClock.after(limitMs, () =>
      client.connection.stream.destroy(new Error(`the connection was silent for ${limitMs} ms`)),
    );
    try {
      const result = await client.query({ text, values, name }).catch((error: unknown) => {
        if (!isStalePlan(error)) throw error;
        this.generation++;
        // The error has aborted the transaction; the engine retries all of it.
        if (isInTransaction) throw error;
        return client.query({ text, values });
      });
      if (this.unreplicated.delete(client)) throw unreplicatedCommit();
      return result;
    } catch (error) {
      const failure = statementFailure(error);
      // The other connections lead to the same dead or demoted server.
      const isWrongServer = failure.kind === 'unreachable' || failure.code === readOnlyCode;
      if (isWrongServer && this.generations.get(client) === this.generation) this.generation++;
      throw failure;
    } finally {
      deadline.cancel();
    }
  }

  /**
   * Only statements with parameters are prepared: other statements are transaction control or DDL.
   */
  private statementName(sql: string): string | undefined {
    if (!sql.includes('$1')) return undefined;
    const names = this.statementNames;
    if (!names.has(sql)) {
      if (names.size >= preparedMax) return undefined;
      names.set(sql, createHash('sha256').update(sql).digest('hex').slice(0, 32));
    }
    return `${names.get(sql)}_${this.generation}`;
  }
}
