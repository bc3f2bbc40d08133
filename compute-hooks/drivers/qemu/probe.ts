/**
 * Tests whether KVM works. On some machines `/dev/kvm` opens, but guests hang or crash at once. So
 * this boots a sector that only makes QEMU exit with a distinctive status.
 */
import { spawn } from 'node:child_process';
import * as fs from 'node:fs';
import { join } from 'node:path';
import { type Clock, ifThere } from '#common';
import type { Accelerator } from './arguments.ts';

const kvmDevice = '/dev/kvm';
const probeMs = 3_000;
const retryMs = 30_000;
const attemptsMax = 5;
/** The value that the sector writes to the exit device. QEMU exits with 2 × value + 1. */
const answer = 0x2a;

function bootSector(): Buffer {
  const sector = Buffer.alloc(512);
  // mov al, answer; mov dx, 0xf4; out dx, al; hlt
  Buffer.from([0xb0, answer, 0xba, 0xf4, 0x00, 0xee, 0xf4]).copy(sector);
  sector.writeUInt16LE(0xaa55, 510);
  return sector;
}

/** Why guests cannot open the KVM device. Under root they get only the device's group. */
export function kvmProblem(device = kvmDevice): string | undefined {
  const stat = fs.statSync(device, { throwIfNoEntry: false });
  if (stat === undefined)
    return `${device} does not exist; enable virtualization in the firmware, or nested virtualization for a virtual machine`;
  if (process.getuid?.() === 0 && (stat.mode & 0o060) !== 0o060)
    return `only root can open ${device}; run: chgrp kvm ${device} && chmod g+rw ${device}`;
  return undefined;
}

/** A failed probe is repeated a few times, since a freshly booted machine may only be slow. */
export function acceleratorProbe(
  program: string,
  folder: string,
  clock: Clock,
  device = kvmDevice,
): () => Promise<Accelerator> {
  let result = Promise.resolve<Accelerator>('tcg');
  let attempts = 0;
  let nextAtMs = Number.NEGATIVE_INFINITY;
  return () => {
    if (
      attempts < attemptsMax &&
      clock.monotonicMs() >= nextAtMs &&
      kvmProblem(device) === undefined
    ) {
      attempts++;
      nextAtMs = clock.monotonicMs() + retryMs;
      result = findAccelerator(program, folder, clock);
    }
    return result;
  };
}

/** Only a success is stored in `folder`, and it holds until the machine reboots. */
export async function findAccelerator(
  program: string,
  folder: string,
  clock: Clock,
): Promise<Accelerator> {
  const file = join(folder, 'accelerator.json');
  const success = JSON.stringify({ boot: bootId(), works: 'kvm' });
  if (ifThere(() => fs.readFileSync(file, 'utf8')) === success) return 'kvm';
  if (!(await boots(program, folder, clock))) return 'tcg';
  fs.writeFileSync(file, success);
  return 'kvm';
}

function bootId(): string {
  const path = '/proc/sys/kernel/random/boot_id';
  return fs.existsSync(path) ? fs.readFileSync(path, 'utf8').trim() : '';
}

async function boots(program: string, folder: string, clock: Clock): Promise<boolean> {
  const image = join(folder, 'probe.img');
  fs.writeFileSync(image, bootSector());
  const child = spawn(
    program,
    [
      ...['-machine', 'q35,accel=kvm', '-m', '16M', '-nodefaults', '-display', 'none'],
      ...['-device', 'isa-debug-exit,iobase=0xf4,iosize=0x04'],
      ...['-drive', `file=${image},format=raw,if=ide`],
    ],
    { stdio: 'ignore' },
  );
  const deadline = clock.after(probeMs, () => child.kill('SIGKILL'));
  const code = await new Promise<number | null>((resolve) => {
    child.once('exit', resolve);
    child.once('error', () => resolve(null));
  });
  deadline.cancel();
  fs.rmSync(image, { force: true });
  return code === answer * 2 + 1;
}
