/** The log's head, and its encrypted entries and snapshots (docs/formats/database-log.md). */

import { type Static, Type } from 'typebox';
import { Failure, type Random } from '#common';
import { type MasterSecret, Sealer } from '#common/crypto/master-keys';
import type { RowRef, Rows } from '#quorum';
import { ControlRecords, table } from '#quorum/control-records';

const LogHead = Type.Object({
  term: Type.Integer(),
  /** Raised by each writer that opens the log. */
  epoch: Type.Integer(),
  /** The position of the newest entry, or of the snapshot. */
  last: Type.String(),
  snapshot: Type.Optional(Type.Object({ id: Type.String(), position: Type.String() })),
});
export type LogHead = Static<typeof LogHead>;

export type LogItemKind = 'entry' | 'snapshot';

export interface LogRowsParts {
  readonly tables: Rows;
  readonly secret: MasterSecret;
  readonly random: Random;
}

const partition = 'database-log';
const meta = Buffer.from(JSON.stringify({ format: 'pileus-database-log', version: 1 }));
const partBytes = 60 * 1024;
const inFlightMax = 16;

/** Pads the numbers, so that positions sort as text. */
export const positionOf = (...numbers: readonly number[]): string =>
  numbers.map((number) => String(number).padStart(12, '0')).join('.');

const refOf = (sort: string): RowRef => ({ table, partition, sort });

export class LogRows {
  private readonly parts: LogRowsParts;
  private readonly records: ControlRecords<typeof LogHead>;
  private readonly sealer: Sealer;

  constructor(parts: LogRowsParts) {
    this.parts = parts;
    this.records = new ControlRecords(parts.tables, partition, LogHead);
    this.sealer = new Sealer(parts.secret, 'database log', parts.random);
  }

  findHead(): Promise<LogHead | undefined> {
    return this.records.find('head');
  }

  /** Compare-and-set. Returns what was stored. */
  async updateHead(change: (head: LogHead) => LogHead): Promise<LogHead> {
    const empty: LogHead = { term: 0, epoch: 0, last: '' };
    let stored = empty;
    await this.records.update('head', (present) => {
      stored = change(present ?? empty);
      return stored;
    });
    return stored;
  }

  /** Uses the devices' reserve, because users of full storage must log in to delete something. */
  async write(
    kind: LogItemKind,
    id: string,
    content: AsyncIterable<Buffer> | Iterable<Buffer>,
  ): Promise<void> {
    const { tables } = this.parts;
    let count = 0;
    const put = (bytes: Buffer, isLast: boolean) => {
      const sort = `${kind}/${id}/${positionOf(count++)}`;
      const plain = Buffer.concat([Buffer.of(Number(isLast)), bytes]);
      const body = this.sealer.seal(plain, sort);
      return tables.put(refOf(sort), { meta, bytes: 0, body }, { frees: true });
    };
    let rest = Buffer.alloc(0);
    for await (const chunk of content)
      for (
        rest = Buffer.concat([rest, chunk]);
        rest.length > partBytes;
        rest = rest.subarray(partBytes)
      )
        await put(rest.subarray(0, partBytes), false);
    await put(rest, true);
  }

  async *read(kind: LogItemKind, id: string): AsyncIterable<Buffer> {
    for (let part = 0; ; part++) {
      const sort = `${kind}/${id}/${positionOf(part)}`;
      const row = await this.parts.tables.get(refOf(sort), { body: true });
      const plain = row?.meta.equals(meta)
        ? row.body && this.sealer.open(row.body, sort)
        : undefined;
      if (plain === undefined)
        throw new Failure(
          'corrupt',
          'database-log-damaged',
          `Row ${sort} of the database log is ${row === undefined ? 'missing' : 'unreadable'}. Start the previous controller, or restore a backup`,
        );
      yield plain.subarray(1);
      if (plain[0] === 1) return;
    }
  }

  /** In ascending order. */
  async ids(kind: LogItemKind): Promise<string[]> {
    const ids = new Set<string>();
    for await (const sorts of this.pages(`${kind}/`, `${kind}0`))
      for (const sort of sorts) ids.add(sort.split('/')[1] ?? '');
    return [...ids];
  }

  /** Deletes the items from `from` up to, but excluding, `to`. */
  async delete(
    kind: LogItemKind,
    { from, to }: { readonly from: string; readonly to: string },
  ): Promise<void> {
    for await (const sorts of this.pages(`${kind}/${from}`, `${kind}/${to}`))
      await Promise.all(sorts.map((sort) => this.parts.tables.delete(refOf(sort))));
  }

  private async *pages(start: string, endMarker: string): AsyncIterable<string[]> {
    for (let marker = start, more = true; more;) {
      const page = await this.parts.tables.list({
        table,
        partition,
        marker,
        endMarker,
        limit: inFlightMax,
      });
      const sorts = page.entries.flatMap(({ row }) => row?.sort ?? []);
      yield sorts;
      marker = sorts.at(-1) ?? marker;
      more = page.more;
    }
  }
}
