/** A disk that boots only by UEFI, and prints a counter that it keeps in a variable. */
import { execFileSync } from 'node:child_process';
import * as fs from 'node:fs';
import { join } from 'node:path';
import { until } from '#common/testing/until';
import type { Hypervisor } from '../drivers/driver.ts';

const build = `mkdir -p esp/EFI/BOOT
  gcc -c -std=c11 -mabi=ms -ffreestanding -fpie -fno-stack-protector -fno-ident \
    -fno-asynchronous-unwind-tables -o counter.o "$0"
  ld -m i386pep --subsystem 10 -e start -o esp/EFI/BOOT/BOOTX64.EFI counter.o
  qemu-img convert -O raw fat:12:esp "$1"`;

/** Call it before `Disks` serves that number. */
export function writeUefiDisk(folder: string, number: number): void {
  const source = join(import.meta.dirname, 'uefi-counter.c');
  fs.mkdirSync(folder, { recursive: true });
  execFileSync('sh', ['-ec', build, source, `disk${number}`], { cwd: folder });
}

/** Waits until the guest has printed this many counts, and returns them. */
export function countsOf(driver: Hypervisor, id: string, length: number): Promise<string[]> {
  return until(
    async () => String(await driver.consoleLog(id, 65_536)).match(/(?<=count=)\d/g) ?? [],
    (counts) => counts.length >= length,
  );
}

export async function pressKey(driver: Hypervisor, id: string): Promise<() => void> {
  const serial = await driver.open(id, 'serial');
  serial.resume().write('x');
  return () => serial.destroy();
}
