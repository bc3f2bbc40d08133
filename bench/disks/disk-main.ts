/**
 * `disk-main.ts IMAGE FILE COUNTS` mounts IMAGE on FILE through FUSE, and answers one request at a
 * time at the pace of the model. COUNTS always has the model's counters, as doubles.
 *
 * The structures are those of `linux/fuse.h`, version 7.28. One file needs only a few of them, so
 * the benchmark does without a compiler and libfuse.
 */
import * as fs from 'node:fs';
import { constants } from 'node:os';
import { performance } from 'node:perf_hooks';
import { loadKoffi } from '#common/system/koffi';
import { DiskModel } from './disk-model.ts';

const opcodes = { getattr: 3, open: 14, read: 15, write: 16, fsync: 20, init: 26 };
/** FORGET, INTERRUPT and BATCH_FORGET. */
const unanswered = [2, 36, 42];
const transferBytesMax = 2 ** 20;
const [headerBytes, writeHeaderBytes] = [40, 40];

const [imagePath = '', mountPoint = '', countsPath = ''] = process.argv.slice(2);
const image = fs.openSync(imagePath, 'r+');
const counts = fs.openSync(countsPath, 'w');
const kernel = fs.openSync('/dev/fuse', 'r+');
const model = new DiskModel();
const request = Buffer.alloc(transferBytesMax + 4096);
const content = Buffer.alloc(transferBytesMax);

mount();
serve();

function mount(): void {
  const koffi = loadKoffi();
  const call = koffi.load(null).func('int mount(str, str, str, unsigned long, str)');
  const options = `fd=${kernel},rootmode=100000,user_id=0,group_id=0,max_read=${transferBytesMax}`;
  if (call('modelled-disk', mountPoint, 'fuse', 0, options) !== 0)
    throw new Error(`Mounting ${mountPoint} failed with errno ${koffi.errno()}`);
}

function serve(): never {
  const sleeper = new Int32Array(new SharedArrayBuffer(4));
  for (let freeAtMs = 0; ;) {
    fs.readSync(kernel, request);
    const opcode = request.readUInt32LE(4);
    if (unanswered.includes(opcode)) continue;
    const [startMs, busyS] = [Math.max(freeAtMs, performance.now()), model.counts.busy_s];
    const body = answer(opcode, request.subarray(headerBytes));
    fs.writevSync(counts, [Float64Array.from(Object.values(model.counts))], 0);
    freeAtMs = startMs + 1000 * (model.counts.busy_s - busyS);
    // It wakes early, so that the host's delays do not add up in a long read.
    const waitMs = freeAtMs - performance.now() - 0.5;
    if (waitMs > 0) Atomics.wait(sleeper, 0, 0, waitMs);
    const header = struct(16, { 0: 16 + (body?.length ?? 0) });
    if (body === undefined) header.writeInt32LE(-constants.errno.ENOSYS, 4);
    request.copy(header, 8, 8, 16);
    fs.writevSync(kernel, body === undefined ? [header] : [header, body]);
  }
}

function answer(opcode: number, input: Buffer): Buffer | undefined {
  const [start, bytes] = [Number(input.readBigUInt64LE(8)), input.readUInt32LE(16)];
  switch (opcode) {
    case opcodes.init: {
      // ASYNC_READ, BIG_WRITES, ASYNC_DIO and MAX_PAGES.
      const flags = 1 | (1 << 5) | (1 << 15) | (1 << 22);
      const pages = transferBytesMax / 4096;
      return struct(64, { 0: 7, 4: 28, 12: flags, 20: transferBytesMax, 28: pages });
    }
    case opcodes.getattr: {
      const { size, mode } = fs.fstatSync(image);
      const [validS, inode, links] = [86_400, 1, 1];
      const attributes = struct(104, { 0: validS, 16: inode, 76: mode, 80: links });
      attributes.writeBigUInt64LE(BigInt(size), 24);
      return attributes;
    }
    case opcodes.open:
      // FOPEN_DIRECT_IO: no page cache lies between the loop device and the model.
      return struct(16, { 8: 1 });
    case opcodes.read:
      model.read(start, bytes);
      return content.subarray(0, fs.readSync(image, content, 0, bytes, start));
    case opcodes.write:
      model.write(start, bytes);
      return struct(8, { 0: fs.writeSync(image, input, writeHeaderBytes, bytes, start) });
    case opcodes.fsync:
      model.flush();
      return Buffer.alloc(0);
    default:
      return undefined;
  }
}

/** `fields` are integers of 32 bits, by their offsets. */
function struct(bytes: number, fields: Readonly<Record<number, number>>): Buffer {
  const result = Buffer.alloc(bytes);
  for (const [at, value] of Object.entries(fields)) result.writeUInt32LE(value, Number(at));
  return result;
}
