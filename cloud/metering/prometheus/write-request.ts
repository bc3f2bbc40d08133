/** The remote write protobuf, decoded by hand so that the budget is charged before allocating. */
import { isUtf8 } from 'node:buffer';
import { createRequire } from 'node:module';
import type * as Protobuf from 'protobufjs';
import { type Budget, packSnappy, unpackSnappy, varintAt } from '#common';
import { invalid } from '../failures.ts';
import type { Labels } from '../promql/series.ts';
import { readValue, type Value, writeValue } from '../store/varints.ts';
import { costs } from '../work/costs.ts';

export interface WrittenSeries {
  readonly labels: Labels;
  readonly samples: readonly { readonly timeMs: number; readonly value: Value }[];
  readonly labelProblem?: string | undefined;
  readonly hasHistograms?: boolean;
}

let library: Pick<typeof Protobuf, 'Reader' | 'Writer'> | undefined;
const protobuf = (): NonNullable<typeof library> =>
  (library ??= createRequire(import.meta.url)('protobufjs/minimal.js'));

const unpackedMax = 32 * 2 ** 20;
const fieldCost = 6;
const fieldBytes = 160;
/** The memory of a series until it is stored. */
const seriesBytes = 400;
const sampleBytes = 150;

export function decodeWriteRequest(packed: Buffer, budget: Budget): readonly WrittenSeries[] {
  const length = Math.min(varintAt(packed, 0).value, unpackedMax);
  budget.charge(packed.length / 4 + length / 8, length);
  const bytes = unpackSnappy(packed, unpackedMax);
  if (bytes === undefined)
    throw invalid(
      'The remote write body is not valid snappy, or exceeds 32 MiB uncompressed. Send smaller batches in the block format',
    );
  const fields = fieldsIn(bytes, budget);
  if (fields.some(({ number }) => number === symbolsOfVersion2))
    throw invalid('The body is a request of remote write 2.0; send prometheus.WriteRequest (1.0)');
  // The other fields hold metadata (type, help), which is ignored.
  return only(fields, 1, delimited).map((one) => {
    const before = budget.used.bytes;
    const series = seriesIn(fieldsIn(one.bytes, budget), budget);
    budget.release(budget.used.bytes - before);
    budget.charge(
      costs.row / 2,
      seriesBytes + one.bytes.length * 2 + series.samples.length * sampleBytes,
    );
    return series;
  });
}

/** Exemplars (field 3) are not stored, as by a Prometheus server without exemplar storage. */
function seriesIn(fields: readonly Field[], budget: Budget): WrittenSeries {
  const labels = new Map<string, string>();
  let labelProblem: string | undefined;
  for (const label of only(fields, 1, delimited)) {
    budget.charge(2 * costs.label + label.bytes.length / 8);
    const parts = fieldsIn(label.bytes, budget);
    const [name = none, value = none] = [1, 2].map(
      (at) => only(parts, at, delimited).at(-1)?.bytes,
    );
    const text = name.toString();
    if (!isUtf8(name) || !isUtf8(value)) labelProblem = `label ${text} is not UTF-8`;
    else if (text === '') labelProblem = 'a label has no name';
    else if (labels.has(text)) labelProblem = `label ${text} appears twice`;
    labels.set(text, value.toString());
  }
  const samples = only(fields, 2, delimited).map((sample) => {
    const parts = fieldsIn(sample.bytes, budget);
    budget.release(parts.length * fieldBytes);
    // Protobuf omits zero values.
    const value = only(parts, 1, fixed64).at(-1);
    return {
      timeMs: only(parts, 2, varint).at(-1)?.value ?? 0,
      value: value === undefined ? 0 : readValue(value.bytes, 0),
    };
  });
  const hasHistograms = fields.some(({ number }) => number === 4);
  return { labels: Object.fromEntries(labels), samples, labelProblem, hasHistograms };
}

interface Field {
  readonly number: number;
  readonly kind: number;
  /** Unsigned, so a negative number is 2^63 or more. */
  readonly value: number;
  readonly bytes: Buffer;
}

const [varint, fixed64, delimited] = [0, 1, 2];
const symbolsOfVersion2 = 4;

const malformed = () =>
  invalid('The remote write body is not valid protobuf. Send a prometheus.WriteRequest');

function only(fields: readonly Field[], number: number, kind: number): readonly Field[] {
  const matches = fields.filter((one) => one.number === number);
  if (matches.some((one) => one.kind !== kind)) throw malformed();
  return matches;
}

const none = Buffer.alloc(0);
const fixedBytes: Readonly<Record<number, number>> = { 1: 8, 5: 4 };

function fieldsIn(bytes: Buffer, budget: Budget): readonly Field[] {
  const fields: Field[] = [];
  for (const reader = protobuf().Reader.create(bytes); reader.pos < reader.len;) {
    budget.charge(fieldCost, fieldBytes);
    fields.push(readField(reader, bytes));
  }
  return fields;
}

function readField(reader: Protobuf.Reader, source: Buffer): Field {
  try {
    const key = reader.tag();
    const [number, kind] = [key >>> 3, key & 7];
    if (kind === varint) {
      const { low, high } = reader.uint64();
      return { number, kind, value: (high >>> 0) * 2 ** 32 + (low >>> 0), bytes: none };
    }
    const length = kind === delimited ? reader.uint32() : fixedBytes[kind];
    if (length !== undefined)
      return {
        number,
        kind,
        value: 0,
        bytes: source.subarray(reader.pos, reader.skip(length).pos),
      };
  } catch {
    // The reader throws only for truncated or invalid input, which is reported below.
  }
  throw malformed();
}

const tag = (number: number, kind = delimited): number => number * 8 + kind;

export function writeRequest(all: readonly WrittenSeries[]): Buffer {
  const writer = protobuf().Writer.create();
  const bits = Buffer.alloc(8);
  for (const { labels, samples } of all) {
    writer.uint32(tag(1)).fork();
    // Receivers require sorted labels.
    for (const name of Object.keys(labels).sort()) {
      const value = Buffer.from(labels[name] ?? '');
      writer.uint32(tag(1)).fork().uint32(tag(1)).string(name).uint32(tag(2)).bytes(value).ldelim();
    }
    for (const { timeMs, value } of samples) {
      // As raw bits: a stale marker is one particular NaN.
      writeValue(bits, value, 0);
      writer.uint32(tag(2)).fork().uint32(tag(1, fixed64));
      writer.fixed32(bits.readUInt32LE(0)).fixed32(bits.readUInt32LE(4));
      writer.uint32(tag(2, varint)).int64(timeMs).ldelim();
    }
    writer.ldelim();
  }
  return packSnappy(Buffer.from(writer.finish()));
}
