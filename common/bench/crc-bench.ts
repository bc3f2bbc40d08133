/**
 * µs of processor time for the CRCs of 1 MiB in pieces of 64 KiB, by `crc/` and by the libraries, in turns.
 *
 *     node common/bench/crc-bench.ts
 */
import { hash } from 'node:crypto';
import { crc32c as byInstruction } from '@node-rs/crc32';
import { createCRC64 } from 'hash-wasm';
import { Crc64Nvme, crc32c } from '#common';

const piece = Buffer.alloc(65_536, 'piece ');
const mebibytes = 10;
const rounds = 21;

const byTable = await createCRC64('9a6c9329ac4bc9b5');
const ours = new Crc64Nvme();
const ways = Object.entries({
  CRC32C: () => crc32c(piece),
  'CRC32C by @node-rs/crc32': () => byInstruction(piece),
  CRC64NVME: () => ours.update(piece),
  'CRC64NVME by hash-wasm': () => byTable.update(piece),
  'MD5 by OpenSSL': () => hash('md5', piece),
}).map(([name, work]) => ({ name, work, costs: [] as number[] }));

for (let round = 0; round < rounds; round++)
  for (const { work, costs } of ways) {
    const before = process.cpuUsage();
    for (let at = 0; at < 16 * mebibytes; at++) work();
    const { user, system } = process.cpuUsage(before);
    costs.push((user + system) / mebibytes);
  }
for (const { name, costs } of ways)
  console.log(`${name}: ${costs.sort((a, b) => a - b)[rounds >> 1]?.toFixed(0)}`);
