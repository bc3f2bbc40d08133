/** QEMU pauses a guest that writes to a full cluster. It resumes without an I/O error. */
// @needs servers

import { spawn } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { until } from '#common/testing/until';
import {
  startVolumesFixture,
  type VolumesFixture,
} from '../../block-gateway/testing/volumes-fixture.ts';
import { Failure, systemClock, systemNet } from '../../common/index.ts';
import { resumeAfterNoSpace } from '../../compute-hooks/drivers/qemu/full-disks.ts';
import { Monitor } from '../../compute-hooks/drivers/qemu/monitor.ts';

const pieceBytes = 64 * 1024;

/** Prints B, writes a sector through the BIOS, and prints W, or F on an error. */
const program = '31c08ed8b042e6e9be207cb80043b280cd13b0577302b046e6e9f4ebfd';
/** The disk address packet: one sector from 0:7c00 to sector 10. */
const request = '10000100007c00000a00000000000000';

function bootFloppy(): Buffer {
  const floppy = Buffer.alloc(1440 * 1024);
  floppy.write(program, 0, 'hex');
  floppy.write(request, 32, 'hex');
  floppy.writeUInt16LE(0xaa55, 510);
  return floppy;
}

let world: VolumesFixture;
beforeAll(async () => {
  world = await startVolumesFixture({
    segmentBytes: pieceBytes,
    segmentBuffersMax: 8,
    segmentBuffersKept: 2,
  });
});
afterAll(async () => {
  await world.close();
});

it('a guest pauses while the cluster is full, and resumes automatically', async () => {
  const { volumes, store, folder, socketPath } = world;
  const { id } = await volumes.create({ name: 'v', project: 'p', sizeBytes: 128 * pieceBytes });
  const { volume, release } = await volumes.open(id);
  let isFull = true;
  store.hook = async (operation) => {
    if (isFull && operation === 'put-blob')
      throw new Failure('busy', 'device-full', 'The replicas refuse');
  };
  const fill = async () => {
    for (let at = 1; at < 128; at++)
      await volume.write(at * pieceBytes, Buffer.alloc(pieceBytes, at), 0, pieceBytes);
  };
  await expect(fill()).rejects.toMatchObject({ code: 'store-full' });

  const [floppy, printed, monitorPath] = ['floppy', 'printed', 'qmp'].map((name) =>
    join(folder, name),
  ) as [string, string, string];
  writeFileSync(floppy, bootFloppy());
  writeFileSync(printed, '');
  const disk = {
    driver: 'nbd',
    'node-name': 'disk',
    server: { type: 'unix', path: socketPath },
    export: id,
  };
  const guest = spawn(
    'qemu-system-x86_64',
    [
      ...['-M', 'pc,accel=tcg', '-m', '16', '-display', 'none', '-nodefaults', '-boot', 'a'],
      ...['-drive', `if=floppy,format=raw,file=${floppy}`, '-blockdev', JSON.stringify(disk)],
      ...['-device', 'virtio-blk-pci,drive=disk', '-debugcon', `file:${printed}`],
      ...['-qmp', `unix:${monitorPath},server=on,wait=off`],
    ],
    { stdio: 'inherit' },
  );
  try {
    const parts = { net: systemNet, clock: systemClock };
    const monitor = await until(() => Monitor.connect(monitorPath, parts));
    const status = async () =>
      ((await monitor.run('query-status')) as { readonly status: string }).status;
    resumeAfterNoSpace(monitor, systemClock);
    await until(status, (now) => now === 'io-error');
    expect(readFileSync(printed, 'latin1')).toBe('B');
    isFull = false;
    await until(() => readFileSync(printed, 'latin1') !== 'B');
    expect(readFileSync(printed, 'latin1')).toBe('BW');
    expect(await status()).toBe('running');
    monitor.close();
  } finally {
    guest.kill();
  }
  const sector = Buffer.alloc(512);
  await volume.read(10 * 512, 512, sector, 0);
  expect(sector.equals(bootFloppy().subarray(0, 512))).toBe(true);
  release();
});
