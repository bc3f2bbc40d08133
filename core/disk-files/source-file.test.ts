/** A file that a guest has open, or that changes, is not imported. */
// @needs images
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, onTestFinished, test } from 'vitest';
import { withCode } from '#common/testing/failures';
import { inspect } from './formats/inspector.ts';
import { sourceFileContent } from './index.ts';

const folder = fs.mkdtempSync(join(tmpdir(), 'pileus-source-'));
afterAll(() => fs.rmSync(folder, { recursive: true }));

function create(name: string, ...options: string[]): string {
  const path = join(folder, name);
  execFileSync('qemu-img', ['create', '-q', ...options, path, '4M']);
  return path;
}

const open = (path: string) => sourceFileContent(path, fs.statSync(path).size);

test.each(['qcow2', 'raw'])('a %s file is refused while QEMU may write to it', async (format) => {
  const path = create(`vm.${format}`, '-f', format);
  const whileOpen = async (options: string[], check: () => void) => {
    const guest = spawn('qemu-io', ['-f', format, ...options, path]);
    onTestFinished(() => void guest.kill());
    // It prompts once it has opened the file.
    await once(guest.stdout, 'data');
    check();
    guest.stdin.end();
    await once(guest, 'exit');
  };
  await whileOpen([], () => expect(() => open(path)).toThrow(withCode('source-changed', 'in use')));
  await whileOpen(['-r'], () => expect(open(path).sizeBytes).toBeGreaterThan(0));
});

test('a file that changes fails before its last bytes are passed on', async () => {
  const path = create('changing.raw');
  const content = open(path);
  let readBytes = 0;
  const read = async () => {
    for await (const { length } of content.read(0, content.sizeBytes)) {
      readBytes += length;
      fs.utimesSync(path, 1, 1);
    }
  };
  await expect(read()).rejects.toThrow(withCode('source-changed', 'changed while'));
  expect(readBytes).toBeLessThan(content.sizeBytes);
});

test('the refusal of an overlay names the remedy', async () => {
  const base = create('base.qcow2', '-f', 'qcow2');
  const overlay = open(create('overlay.qcow2', '-f', 'qcow2', '-F', 'qcow2', '-b', base));
  await expect(
    inspect(overlay.read(0, overlay.sizeBytes), { virtualBytesMax: 2 ** 30 }),
  ).rejects.toThrow(withCode('image-refused', 'qemu-img convert'));
});
