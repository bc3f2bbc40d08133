/** A real guest under OVMF. */
// @covers compute-hooks/drivers/qemu
// @needs root servers gcc binutils
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { silentLogger, systemClock, systemNet } from '#common';
import { withCode } from '#common/testing/failures';
import { Qemu } from '../../../compute-hooks/drivers/qemu/qemu.ts';
import { Disks, specOf } from '../../../compute-hooks/testing/nbd-disks.ts';
import { countsOf, pressKey, writeUefiDisk } from '../../../compute-hooks/testing/uefi-guest.ts';

test('UEFI variables survive a suspension, a live migration, a reboot and a move', async () => {
  const folder = fs.mkdtempSync(join(tmpdir(), 'pileus-uefi-'));
  const parts = { net: systemNet, clock: systemClock, log: silentLogger, consoleBytesMax: 2 ** 20 };
  const open = (name: string) =>
    new Qemu({ ...parts, folder: join(folder, name), accelerator: 'tcg' });
  const [source, target, disks] = [open('a'), open('b'), new Disks(folder)];
  const never = new AbortController().signal;
  writeUefiDisk(folder, 0);
  const spec = { ...specOf(1, [await disks.disk(0)]), memoryMib: 128, uefi: { isRescue: false } };
  const { id } = spec;
  onTestFinished(async () => {
    for (const driver of [source, target]) await driver.remove(id).then(() => driver.close());
    disks.close();
    fs.rmSync(folder, { recursive: true });
  });
  await source.start(spec, never);
  await countsOf(source, id, 1);
  await source.suspend(id, never);
  await source.wake(spec, never);

  const places = await source.places(id);
  const stream = await target.receive({ ...spec, places }, { console: Buffer.alloc(0) });
  await source.send(id, stream, { signal: never, progress: () => {} });
  await target.received(id, never);
  await source.remove(id);
  await target.resume(id);
  await countsOf(target, id, 1).finally(await pressKey(target, id));
  await target.stop(id, { graceMs: 0 });
  await target.start(spec, never);
  expect(await countsOf(target, id, 2)).toEqual(['2', '3']);

  await target.stop(id, { graceMs: 0 });
  const variables = (await target.uefiVariables(id)) ?? Buffer.alloc(0);
  const moved = (bytes: Buffer) => ({ ...spec, uefi: { isRescue: false, variables: bytes } });
  await expect(source.start(moved(Buffer.alloc(9)), never)).rejects.toThrow(
    withCode('no-firmware'),
  );
  await source.start(moved(variables), never);
  expect(await countsOf(source, id, 1)).toEqual(['4']);
});
