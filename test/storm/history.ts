/** The history of a storm: one JSON record on each line (docs/formats/storm-history.md). */
import { once } from 'node:events';
import * as fs from 'node:fs';
import { createInterface } from 'node:readline';
import { type Static, Type } from 'typebox';
import { Compile } from 'typebox/compile';
import { type Clock, Failure } from '#common';
import { faultKinds } from '../../cli/testbed/fault-kinds.ts';

const optional = Type.Optional;
const text = Type.String();
const names = Type.Array(text);
const valueOrNone = Type.Union([text, Type.Null()]);
const interval = { startMs: Type.Number(), endMs: Type.Number() };

const Header = Type.Object({
  format: Type.Literal('pileus-storm-history'),
  version: Type.Literal(1),
  seed: Type.Integer(),
  startedAt: text,
  storageOnly: Type.Boolean(),
  members: names,
  /** By bucket: for each partition that its requests need, the members with the replicas. */
  buckets: Type.Record(text, Type.Array(names)),
  /** The same for all partitions of the ring. */
  replicaSets: Type.Array(names),
});

const common = { via: text, ...interval };

const Read = Type.Object({
  type: Type.Literal('read'),
  ...common,
  found: Type.Record(text, valueOrNone),
});

const Write = Type.Object({
  type: Type.Literal('write'),
  ...common,
  key: text,
  /** Null deletes. */
  value: valueOrNone,
  /** The value that a conditional write expects. */
  expects: optional(valueOrNone),
  outcome: Type.Enum(['ok', 'condition-failed', 'unknown']),
});

/** How long a client waited for one operation, with all its attempts. */
const Wait = Type.Object({
  type: Type.Literal('wait'),
  ...common,
  service: Type.Enum(['s3', 'nbd', 'login', 'cinder']),
  bucket: optional(text),
  errors: names,
});

const Outage = Type.Object({
  type: Type.Literal('outage'),
  ...interval,
  /** `member`: it neither serves nor counts as a replica. `service`: it only does not serve. */
  of: Type.Enum(['member', 'service', 'link']),
  member: text,
  peer: optional(text),
});

const Round = Type.Object({
  type: Type.Literal('round'),
  ...interval,
  healedMs: Type.Number(),
  kinds: Type.Array(Type.Enum(faultKinds)),
  text,
});

const Violation = Type.Object({
  type: Type.Literal('violation'),
  kind: Type.Enum(['lost', 'revived', 'not-linearizable', 'undecided', 'pause', 'no-recovery']),
  text,
  evidence: names,
});

const End = Type.Object({ type: Type.Literal('end'), atMs: Type.Number() });

const HistoryRecord = Type.Union([Read, Write, Wait, Outage, Round, Violation, End]);

export type Header = Static<typeof Header>;
export type Read = Static<typeof Read>;
export type Write = Static<typeof Write>;
export type Wait = Static<typeof Wait>;
export type Outage = Static<typeof Outage>;
export type Round = Static<typeof Round>;
export type Violation = Static<typeof Violation>;
export type HistoryRecord = Static<typeof HistoryRecord>;

export interface History {
  readonly header: Header;
  readonly records: readonly HistoryRecord[];
}

/** The `via` of a request to the shared address. Otherwise it is a member's name. */
export const viaSharedAddress = 'shared';

export const recordsOf = <Name extends HistoryRecord['type']>({ records }: History, type: Name) =>
  records.filter((one): one is Extract<HistoryRecord, { type: Name }> => one.type === type);

/** The time of day in UTC, as in the members' logs. */
export const timeOf = ({ startedAt }: Header, atMs: number): string =>
  new Date(Date.parse(startedAt) + atMs).toISOString().slice(11, 23);

/** Keeps all records but reads and writes in memory too, for the progress lines. */
export class HistoryWriter implements History {
  readonly header: Header;
  readonly records: HistoryRecord[] = [];
  private readonly file: fs.WriteStream;
  private readonly closed: Promise<PromiseSettledResult<unknown>[]>;
  private readonly clock: Clock;
  private readonly originMs: number;

  constructor(path: string, header: Header, clock: Clock) {
    this.header = header;
    this.clock = clock;
    this.originMs = clock.monotonicMs();
    this.file = fs.createWriteStream(path);
    this.closed = Promise.allSettled([once(this.file, 'close')]);
    this.file.write(`${JSON.stringify(header)}\n`);
  }

  nowMs(): number {
    return Math.round((this.clock.monotonicMs() - this.originMs) * 1000) / 1000;
  }

  add(record: HistoryRecord): void {
    if (record.type !== 'read' && record.type !== 'write') this.records.push(record);
    this.file.write(`${JSON.stringify(record)}\n`);
  }

  violation(kind: Violation['kind'], text: string, evidence: readonly string[] = []): void {
    this.add({ type: 'violation', kind, text, evidence: [...evidence] });
  }

  async close(): Promise<void> {
    this.add({ type: 'end', atMs: this.nowMs() });
    this.file.end();
    const [result] = await this.closed;
    if (result?.status === 'rejected') throw result.reason;
  }
}

export async function readHistory(path: string): Promise<History> {
  const invalid = (why: string) =>
    new Failure(
      'invalid',
      'bad-history',
      `${path} ${why}. Name the history.jsonl of a whole storm`,
    );
  if (fs.statSync(path, { throwIfNoEntry: false })?.isFile() !== true)
    throw invalid('is not a file');
  const [headerSchema, recordSchema] = [Compile(Header), Compile(HistoryRecord)];
  let header: Header | undefined;
  const records: HistoryRecord[] = [];
  for await (const line of createInterface(fs.createReadStream(path))) {
    const value = parseLine(line);
    if (header !== undefined && recordSchema.Check(value)) records.push(value);
    else if (header !== undefined) throw invalid(`is invalid at line ${records.length + 2}`);
    else if (headerSchema.Check(value)) header = value;
    else throw invalid('is not a history of version 1');
  }
  if (header === undefined || records.at(-1)?.type !== 'end') throw invalid('is incomplete');
  return { header, records };
}

function parseLine(line: string): unknown {
  try {
    return JSON.parse(line);
  } catch (error) {
    if (error instanceof SyntaxError) return undefined;
    throw error;
  }
}
