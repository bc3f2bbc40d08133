import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { gzipSync, zstdCompressSync } from 'node:zlib';
import { afterAll, expect, test } from 'vitest';
import { refuseNoDisk } from './disk-files.ts';

const folder = fs.mkdtempSync(join(tmpdir(), 'pileus-disks-'));
afterAll(() => fs.rmSync(folder, { recursive: true }));

function file(content: Buffer): string {
  const path = join(folder, 'disk');
  fs.writeFileSync(path, content);
  return path;
}

test.each([
  ['gzip', gzipSync('a disk')],
  ['zstd', zstdCompressSync('a disk')],
  ['xz', Buffer.from('fd377a585a000004e6d6b446', 'hex')],
  ['zip', Buffer.from('504b03040a000000', 'hex')],
  ['bzip2', Buffer.from('BZh91AY&SY')],
])('a file compressed with %s is rejected, naming the format', async (name, content) => {
  await expect(refuseNoDisk(file(content))).rejects.toThrow(`compressed (${name})`);
});

test('an empty file is rejected, and disk images are accepted', async () => {
  await expect(refuseNoDisk(file(Buffer.alloc(0)))).rejects.toThrow('The file is empty');
  await refuseNoDisk(file(Buffer.alloc(512)));
  await refuseNoDisk(file(Buffer.from('QFI\xfb', 'latin1')));
  await refuseNoDisk('/dev/null');
  await refuseNoDisk(join(folder, 'not there'));
});
