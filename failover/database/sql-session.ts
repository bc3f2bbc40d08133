/**
 * One PostgreSQL connection of the data plane. A timeout closes it and never cancels the statement,
 * because a canceled COMMIT reports success without waiting for a standby.
 */
import pg from 'pg';
import { Failure, messageOf } from '#common';

export class SqlSession {
  private readonly pool: pg.Pool;

  constructor(url: string, timeoutMs: number) {
    this.pool = new pg.Pool({
      connectionString: url,
      max: 1,
      application_name: 'pileus failover',
      connectionTimeoutMillis: timeoutMs,
      query_timeout: timeoutMs,
    });
    // An idle connection was lost; the next statement opens a new connection.
    this.pool.on('error', () => {});
  }

  async query<Row extends pg.QueryResultRow>(text: string, values: unknown[] = []): Promise<Row[]> {
    try {
      return (await this.pool.query<Row>(text, values)).rows;
    } catch (error) {
      throw new Failure('unreachable', 'state-away', `PostgreSQL: ${messageOf(error)}`, {
        cause: error,
      });
    }
  }

  close(): Promise<void> {
    return this.pool.end();
  }
}
