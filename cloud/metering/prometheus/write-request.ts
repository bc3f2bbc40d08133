/** What Prometheus' remote write sends: series with labels and samples, in protobuf packed by snappy. */
import { isUtf8 } from 'node:buffer';
import { type Budget, packSnappy, unpackSnappy, varintAt, varintOf } from '#common';
import { invalid } from '../failures.ts';
import type { Labels } from '../promql/series.ts';
import { readValue, type Value, writeValue } from '../store/varints.ts';
import { costs } from '../work/costs.ts';

export interface WrittenSeries {
  readonly labels: Labels;
  readonly samples: readonly { readonly timeMs: number; readonly value: Value }[];
  /** What is wrong with its labels, if anything. */
  readonly labelProblem?: string | undefined;
  readonly hasHistograms?: boolean;
}

const unpackedMax = 32 * 2 ** 20;
const fieldCost = 6;
const fieldBytes = 160;
/** Of what is kept until it is stored. */
const seriesBytes = 400;
const sampleBytes = 150;

export function writtenIn(packed: Buffer, budget: Budget): readonly WrittenSeries[] {
  const length = Math.min(varintAt(packed, 0).value, unpackedMax);
  budget.charge(packed.length / 4 + length / 8, length);
  const bytes = unpackSnappy(packed, unpackedMax);
  if (bytes === undefined) throw invalid('The body is not packed by snappy, or too large');
  const fields = fieldsIn(bytes, budget);
  if (fields.some(({ number }) => number === symbolsOfVersion2))
    throw invalid('The body is a request of remote write 2.0; send prometheus.WriteRequest (1.0)');
  // The other fields describe metrics (type, help), and change no sample.
  return only(fields, 1, delimited).map((one) => {
    const before = budget.used.bytes;
    const series = seriesIn(fieldsIn(one.bytes, budget), budget);
    // Its fields are not kept.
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
    else if (labels.has(text)) labelProblem = `label ${text} is there twice`;
    labels.set(text, value.toString());
  }
  const samples = only(fields, 2, delimited).map((sample) => {
    const parts = fieldsIn(sample.bytes, budget);
    budget.release(parts.length * fieldBytes);
    // Protobuf leaves out what is zero.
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
  /** Protobuf's wire type. */
  readonly kind: number;
  /** Infinity for a negative number, and from 2^56 on. */
  readonly value: number;
  readonly bytes: Buffer;
}

const [varint, fixed64, delimited] = [0, 1, 2];
const symbolsOfVersion2 = 4;

const malformed = () => invalid('The body is no write request of Prometheus');

function only(fields: readonly Field[], number: number, kind: number): readonly Field[] {
  const found = fields.filter((one) => one.number === number);
  if (found.some((one) => one.kind !== kind)) throw malformed();
  return found;
}

const none = Buffer.alloc(0);
const fixed: Readonly<Record<number, number>> = { 1: 8, 5: 4 };

function fieldsIn(bytes: Buffer, budget: Budget): readonly Field[] {
  const fields: Field[] = [];
  for (let at = 0; at < bytes.length; ) {
    budget.charge(fieldCost, fieldBytes);
    const key = varintAt(bytes, at);
    const [number, kind] = [Math.floor(key.value / 8), key.value % 8];
    if (kind === varint) {
      for (at = key.end; (bytes[at] ?? 0) >= 0x80; ) at++;
      if (++at > bytes.length) throw malformed();
      fields.push({ number, kind, value: varintAt(bytes, key.end).value, bytes: none });
      continue;
    }
    const size =
      kind === delimited ? varintAt(bytes, key.end) : { value: fixed[kind], end: key.end };
    const end = size.end + (size.value ?? Number.NaN);
    if (!(end <= bytes.length)) throw malformed();
    fields.push({ number, kind, value: 0, bytes: bytes.subarray(size.end, end) });
    at = end;
  }
  return fields;
}

export function writeRequest(all: readonly WrittenSeries[]): Buffer {
  return packSnappy(Buffer.concat(all.map((one) => field(1, seriesOf(one)))));
}

function seriesOf({ labels, samples }: WrittenSeries): Buffer {
  // Receivers want them in order.
  const names = Object.keys(labels).sort();
  const text = (number: number, value = '') => field(number, Buffer.from(value));
  return Buffer.concat([
    ...names.map((name) => field(1, Buffer.concat([text(1, name), text(2, labels[name])]))),
    ...samples.map(({ timeMs, value }) => {
      const bytes = Buffer.alloc(10);
      bytes.writeUInt8(0x09, 0);
      writeValue(bytes, value, 1);
      bytes.writeUInt8(0x10, 9);
      return field(2, Buffer.concat([bytes, varintOf(timeMs)]));
    }),
  ]);
}

const field = (number: number, bytes: Buffer): Buffer =>
  Buffer.concat([varintOf(number * 8 + 2), varintOf(bytes.length), bytes]);
