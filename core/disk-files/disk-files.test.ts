/** Disk files that real tools have written, as the sources of volumes. */
// @needs root images e2fsprogs xz-utils zstd
import { execFileSync } from 'node:child_process';
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { afterAll, afterEach, expect, onTestFinished, test } from 'vitest';
import { seededRandom, systemClock } from '#common';
import { withoutHoles } from '#common/system/sparse';
import { withCode } from '#common/testing/failures';
import { isVhdxWhole } from './formats/vhdx-end.ts';
import { detectFormat, fileContent, ScratchSpace, withRawDisk } from './index.ts';
import { writeFile } from './qemu-img.ts';
import { ovf, partitioned } from './testing/samples.ts';

const mib = 2 ** 20;
const folder = fs.mkdtempSync(join(tmpdir(), 'pileus-disk-files-'));
const scratchFolder = join(folder, 'scratch');
const disk = Buffer.concat([seededRandom(1).bytes(200_000), Buffer.alloc(2 * mib - 200_000)]);
fs.writeFileSync(join(folder, 'raw'), disk);
// The converter's user could read the files that an image names.
fs.chmodSync(folder, 0o755);
fs.mkdirSync(scratchFolder);
afterEach(() => expect(fs.readdirSync(scratchFolder)).toEqual([]));
afterAll(() => fs.rmSync(folder, { recursive: true }));

/** The script writes the file `made`. */
function made(script: string) {
  const path = join(folder, 'made');
  execFileSync('sh', ['-ec', `rm -f made; ${script}`], { cwd: folder });
  return fileContent(path, fs.statSync(path).size);
}

function read(script: string, convertBytesMax = 64 * mib): Promise<Buffer> {
  const settings = { convertBytesMax, convertTimeoutMs: 120_000, convertMemoryBytesMax: 2 ** 31 };
  const parts = { id: 'one', scratch: new ScratchSpace(scratchFolder, systemClock), settings };
  return withRawDisk(made(script), parts, async ({ bytes }) => buffer(withoutHoles(bytes)));
}

const convert = (options: string, to = 'made') => `qemu-img convert -f raw -O ${options} raw ${to}`;

test.each([
  ['qcow2', convert('qcow2 -c')],
  ['vmdk', convert('vmdk -o subformat=streamOptimized')],
  ['vmdk', convert('vmdk')],
  ['vhdx', convert('vhdx')],
  ['vhd', convert('vpc -o force_size=on')],
  ['vhd', convert('vpc -o force_size=on,subformat=fixed')],
  ['vdi', convert('vdi')],
  ['xz', `${convert('qcow2', 'inner')}; xz -0 <inner >made`],
  ['gzip', 'gzip <raw >made'],
  ['zstd', '(head -c 1000 raw | zstd; tail -c +1001 raw | zstd) >made'],
])('%s is detected, and yields its disk: %s', async (format, script) => {
  expect(await detectFormat(made(script))).toBe(format);
  expect((await read(script)).equals(disk)).toBe(true);
});

test('binary data that begins like an element is raw', async () => {
  expect(await detectFormat(made('(printf "<a>"; cat raw) >made'))).toBe('raw');
});

test.each(['gzip <half >made', 'cp half made', 'mke2fs -q -t ext4 made 2M; truncate -s 1M made'])(
  'a raw disk that ends early is rejected: %s',
  async (script) => {
    fs.writeFileSync(join(folder, 'half'), partitioned('gpt', 65_536));
    const refusal = withCode('image-refused', 'The disk is truncated');
    const content = made(script);
    await expect(script.startsWith('gzip') ? read(script) : detectFormat(content)).rejects.toThrow(
      refusal,
    );
  },
);

test.each(['ustar', 'pax', 'gnu'])('an OVA in the format %s yields its disk', async (format) => {
  made(convert('vmdk -o subformat=streamOptimized'));
  const href = `${'disk'.repeat(format === 'ustar' ? 1 : 30)}.vmdk`;
  fs.renameSync(join(folder, 'made'), join(folder, href));
  fs.writeFileSync(join(folder, 'vm.ovf'), ovf({ capacity: String(disk.length), href }));
  expect((await read(`tar --format=${format} -cf made vm.ovf ${href}`)).equals(disk)).toBe(true);
});

test.each([
  ['echo "<html>404</html>" >made', 'HTML or XML'],
  ['echo "<!DOCTYPE html>" | gzip >made', 'HTML or XML'],
  [`echo '<a href="/disk.img">Found</a>.' >made`, 'HTML or XML'],
  ['echo "<p>Redirecting…</p>" >made', 'HTML or XML'],
  ['tar -czf made raw', 'format tar'],
  ['gzip <raw | gzip >made', 'format gzip'],
  [convert('qed'), 'format QED'],
  [convert('parallels'), 'format Parallels'],
  ['xz -0 <raw | head -c 100000 >made', 'xz data cannot be unpacked'],
  ['zstd <raw | head -c 100000 >made', 'zstd data cannot be unpacked'],
  ['qemu-img create -q -f qcow2 -b "$PWD/raw" -F raw inner; xz <inner >made', 'backing'],
  ['qemu-img create -q -f qcow2 -o data_file="$PWD/data" made 1M', 'in another file'],
  [convert('vmdk -o subformat=monolithicFlat'), 'other files'],
])('%s is rejected', async (script, words) => {
  await expect(read(script)).rejects.toThrow(withCode('image-refused', words));
});

test.each(['qcow2', 'qcow2 -c', 'vdi', 'vmdk'])('a truncated %s is rejected', async (format) => {
  const script = `${convert(format)}; truncate -s -${format === 'vdi' ? 900 : 130}K made`;
  const length = read(script).then((bytes) => bytes.length);
  await expect(length).rejects.toThrow(withCode('conversion-failed', 'truncated'));
});

test('a qcow2 file that ends before an L2 table is rejected', async () => {
  const length = read(`${convert('qcow2')}; truncate -s 256K made`).then((bytes) => bytes.length);
  await expect(length).rejects.toThrow(withCode('conversion-failed', 'truncated'));
});

test.each(['qcow2', 'vdi', 'vmdk', 'vhdx'])('a %s that lacks one byte is rejected', async (to) => {
  const length = read(`${convert(to)}; truncate -s -1 made`).then((bytes) => bytes.length);
  await expect(length).rejects.toThrow(withCode('conversion-failed', 'truncated'));
});

test.each([
  convert('qcow2 -o extended_l2=on'),
  `${convert('qcow2')}; qemu-img snapshot -c one made`,
])('a valid qcow2 file may end inside a cluster: %s', async (script) => {
  expect((await read(script)).equals(disk)).toBe(true);
  expect(fs.statSync(join(folder, 'made')).size % 65_536).not.toBe(0);
});

test.each(['compat=0.10', 'extended_l2=on', 'compression_type=zstd'])(
  'a compressed qcow2 file (%s) needs its data, but no padding',
  async (options) => {
    const text = disk.toString('hex', 0, 32_768);
    fs.writeFileSync(join(folder, 'text'), text);
    const script = `qemu-img create -q -f qcow2 -o ${options} made 64K
      qemu-io -c 'write -c -s text 0 64K' made`;
    expect(String(await read(script)) === text).toBe(true);
    const length = read(`${script}; truncate -s -8 made`).then((bytes) => bytes.length);
    await expect(length).rejects.toThrow(withCode('conversion-failed', 'file is truncated'));
  },
);

test('a VHDX of more than 4 GiB needs its last block', async () => {
  const script = `qemu-img create -q -f vhdx -o block_size=1M made 4098M
    qemu-io -c 'write 4097M 1M' made`;
  const { sizeBytes } = made(script);
  await using input = await fs.promises.open(join(folder, 'made'));
  expect(await isVhdxWhole(input, sizeBytes, 4098 * mib)).toBe(true);
  const length = read(`${script}; truncate -s -512 made`, 2 ** 33).then((bytes) => bytes.length);
  await expect(length).rejects.toThrow(withCode('conversion-failed', 'truncated'));
});

test.each(['directory', 'table'])('a VMDK needs the grain %s at its end', async (part) => {
  made(convert('vmdk -o subformat=streamOptimized'));
  const file = fs.readFileSync(join(folder, 'made'));
  // VMware writes these after the data, and QEMU before it.
  const pointerAt = part === 'directory' ? 56 : file.readUInt32LE(56) * 512;
  const moved = file.subarray(file.readUInt32LE(pointerAt) * 512).subarray(0, 2048);
  file.writeUInt32LE(file.length / 512, pointerAt);
  fs.writeFileSync(join(folder, 'export'), Buffer.concat([file, moved]));
  expect((await read('cp export made')).equals(disk)).toBe(true);
  const length = read('head -c -2048 export >made').then((bytes) => bytes.length);
  await expect(length).rejects.toThrow(withCode('conversion-failed', 'truncated'));
});

test('a VHD keeps the data beyond its last whole cylinder', async () => {
  made(convert('vpc -o force_size=on,subformat=fixed'));
  const file = fs.readFileSync(join(folder, 'made'));
  const footer = file.subarray(disk.length);
  file.write('end', disk.length - 3);
  footer.write('vbox', 28);
  // 60 cylinders, 4 heads and 17 sectors are 8 KiB less than the disk.
  footer.set([0, 60, 4, 17], 56);
  footer.writeUInt32BE(0, 64);
  footer.writeUInt32BE(~footer.reduce((sum, byte) => sum + byte, 0) >>> 0, 64);
  fs.writeFileSync(join(folder, 'vbox'), file);
  expect((await read('cp vbox made')).toString('latin1', disk.length - 3)).toBe('end');
});

test('a parent that the inspector cannot see is not opened', async () => {
  const parent = join(folder, 'parent');
  made(`${convert('vmdk', parent)}; qemu-img create -q -f vmdk -b ${parent} -F vmdk made`);
  const naming = fs.readFileSync(join(folder, 'made'));
  made('qemu-img create -q -f vmdk made 2M');
  const file = fs.readFileSync(join(folder, 'made'));
  // QEMU reads the parent's name in sector 1, wherever the header says the descriptor is.
  file.copy(file, 10 * 512, 512, 3 * 512);
  naming.copy(file, 512, 512, 3 * 512);
  file.writeBigUInt64LE(10n, 28);
  file.writeBigUInt64LE(2n, 36);
  fs.writeFileSync(join(folder, 'hidden'), file);
  expect((await read('cp hidden made')).equals(Buffer.alloc(2 * mib))).toBe(true);
});

test('unpacking stops at the limit', async () => {
  await expect(read('zstd <raw >made', mib)).rejects.toThrow(
    withCode('conversion-failed', `larger than ${mib} bytes`),
  );
});

test('a scratch file whose last write fills the disk is not completed with zeros', async () => {
  const small = join(folder, 'small');
  fs.mkdirSync(small);
  execFileSync('mount', ['-t', 'tmpfs', '-o', 'size=128k', 'tmpfs', small]);
  onTestFinished(() => void execFileSync('umount', [small]));
  const bytes = made('cp raw made').read(0, disk.length);
  await expect(writeFile(join(small, 'source'), { bytes }, disk.length)).rejects.toMatchObject({
    code: 'ENOSPC',
  });
});
