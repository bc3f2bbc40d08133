/** Compares the codec's CPU time with protobufjs: `node wire/bench/codec-bench.ts`. */
import { join } from 'node:path';
import protobuf from 'protobufjs';
import { systemRandom } from '#common';
import { Encoder } from '../codec/encoder.ts';
import { frameKind, readFrames, writeFrame } from '../codec/frames.ts';
import { readRowWrite, writeRowWrite } from '../codec/messages.ts';

const batch = protobuf
  .loadSync(join(import.meta.dirname, '../proto/device.proto'))
  .lookupType('pileus.storage.v1.Batch');

const timeUs = 1_700_000_000_123_456;
const key = { table: 'objects', partition: 'account/container', sort: 'object-1', hash: 77 };
const meta = Buffer.from('{"content-type":"text/plain"}');

function measure(work: () => void, count: number): string {
  for (let at = 0; at < count / 5; at++) work();
  const before = process.cpuUsage();
  for (let at = 0; at < count; at++) work();
  const { user, system } = process.cpuUsage(before);
  return ((user + system) / count).toFixed(2).padStart(9);
}

console.log('row with a body of   write ours  protobufjs  read ours  protobufjs');
for (const [bytes, count] of [
  [64, 200_000],
  [4_096, 100_000],
  [65_536, 10_000],
] as const) {
  const body = systemRandom.bytes(bytes);
  const write = { key, version: { timeUs, coordinator: 1 }, deleted: false, meta, bytes, body };
  const ours = () => {
    const encoder = new Encoder();
    writeFrame(encoder, 12, 3, (to) => writeRowWrite(to, frameKind.acceptRow, write));
    return encoder.finish();
  };
  const theirs = () => batch.encode({ frame: [{ id: 12, device: 3, acceptRow: write }] }).finish();
  const message = Buffer.from(ours());
  const columns = [
    measure(ours, count),
    measure(theirs, count),
    measure(() => readFrames(message, ({ content }) => readRowWrite(content)), count),
    measure(() => batch.decode(message), count),
  ];
  console.log(`${String(bytes).padStart(18)}  ${columns.join('   ')}`);
}
