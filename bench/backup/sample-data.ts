/** The data that both programs back up. It does not compress, and follows from each item's name. */
import { createCipheriv, hash } from 'node:crypto';
import * as fs from 'node:fs';
import { dirname, join } from 'node:path';

export interface Sample {
  readonly objects: number;
  readonly volumeBytes: number;
}

export const objectBytes = 4_096;
export const imageName = 'volume.raw';
const mib = 2 ** 20;

export const bytesOf = ({ objects, volumeBytes }: Sample): number =>
  objects * objectBytes + volumeBytes;

export const namesOf = ({ objects }: Sample): string[] =>
  Array.from({ length: objects }, (_, number) => `${Math.floor(number / 1_000)}/${number}`);

export const contentOf = (name: string, bytes = objectBytes): Buffer =>
  createCipheriv('aes-128-ctr', hash('md5', name, 'buffer'), Buffer.alloc(16)).update(
    Buffer.alloc(bytes),
  );

export function writeImage(path: string, { volumeBytes }: Sample): void {
  for (let at = 0; at < volumeBytes; at += mib) fs.appendFileSync(path, contentOf(`${at}`, mib));
}

export function writeFiles(folder: string, sample: Sample): void {
  fs.mkdirSync(folder, { recursive: true });
  for (const name of namesOf(sample)) {
    fs.mkdirSync(dirname(join(folder, name)), { recursive: true });
    fs.writeFileSync(join(folder, name), contentOf(name));
  }
  writeImage(join(folder, imageName), sample);
}
