/** Corrupts single bytes of an object's stored data. */
import * as fs from 'node:fs';
import { join } from 'node:path';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { ifThere } from '#common';

export interface Flip {
  readonly file: string;
  readonly at: number;
}

/** Flips a byte after `marker` in the latest file with it (the live copy), if there is one. */
export async function flipWithin(folder: string, marker: string): Promise<Flip | undefined> {
  for (const file of filesIn(folder).reverse()) {
    // Yields to the clients, whose requests are timed in this process.
    await nextTurn();
    // The device may remove it meanwhile.
    const flip = ifThere(() => {
      const at = fs.readFileSync(file).lastIndexOf(marker, 'latin1');
      return at < 0 ? undefined : flipAt(file, at + marker.length - 1);
    });
    if (flip !== undefined) return flip;
  }
  return undefined;
}

function flipAt(file: string, at: number): Flip {
  const descriptor = fs.openSync(file, 'r+');
  const byte = Buffer.alloc(1);
  fs.readSync(descriptor, byte, 0, 1, at);
  byte.writeUInt8(byte.readUInt8() ^ 0x10);
  fs.writeSync(descriptor, byte, 0, 1, at);
  fs.closeSync(descriptor);
  return { file, at };
}

const filesIn = (folder: string): string[] =>
  fs
    .readdirSync(folder, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map((entry) => join(entry.parentPath, entry.name))
    .sort();
