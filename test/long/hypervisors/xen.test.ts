/** A real guest under Xen, nested in QEMU. The driver runs in dom0 (`xen/in-dom0.ts`). */
// @covers compute-hooks/drivers/libvirt
// @needs root libvirt guest namespaces libvirt-daemon xz-utils

import { spawn } from 'node:child_process';
import * as fs from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { expect, onTestFinished, test } from 'vitest';
import { cacheFolder } from '#common/testing/program-cache';
import { root, runOk } from '../../support/cloud.ts';
import { bundleCheck, xenArguments } from './xen/xen-machine.ts';

test('Xen runs the guest image, and boots an HVM guest from its disk', async () => {
  const folder = cacheFolder('xen');
  const options = { cwd: folder, timeoutMs: 850_000 };
  await runOk(join(import.meta.dirname, 'xen/build.sh'), ['.'], options);
  await runOk(join(root, 'tools/guest-image/build.sh'), ['guest.qcow2'], options);
  await runOk('qemu-img', ['convert', '-O', 'raw', 'guest.qcow2', 'guest.raw'], options);
  for (const files of ['vmlinuz guest-kernel', 'initrd.gz guest-initrd'])
    await runOk('debugfs', ['-R', `dump /boot/${files}`, 'guest.raw'], options);
  fs.copyFileSync(process.execPath, join(folder, 'node'));
  await bundleCheck(folder);

  const machine = spawn('qemu-system-x86_64', xenArguments(folder), {
    stdio: ['pipe', 'pipe', 'inherit'],
  });
  onTestFinished(() => void machine.kill('SIGKILL'));
  let printed = '';
  for await (const line of createInterface({ input: machine.stdout })) {
    printed += `${line}\n`;
    if (line.includes('passed: ')) console.log(line);
    if (line === 'dom0 is ready')
      machine.stdin.write('/share/node --jitless /share/in-dom0.mjs; echo status=$?\n');
    if (/status=\d/.test(line)) break;
  }
  expect(printed.slice(-4_000)).toMatch(/passed: HVM\s+status=0/);
});
