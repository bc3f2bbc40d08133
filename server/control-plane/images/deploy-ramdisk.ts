/** The kernel and ramdisk for bare-metal nodes, built at first use into a cache outside the data folder. */
import { execFile } from 'node:child_process';
import { hash } from 'node:crypto';
import * as fs from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { Failure, messageOf } from '#common';

const sources = join(import.meta.dirname, '../../../tools/deploy-ramdisk');
const buildMs = 840_000;

let building: Promise<unknown> | undefined;

/** The folder is named after the sources, so an upgrade that changes them builds a new one. */
export async function ensureRamdisk(): Promise<string> {
  const texts = ['build.sh', 'init', 'modules'].map((name) =>
    fs.readFileSync(join(sources, name), 'utf8'),
  );
  const cache = process.env.PILEUS_CACHE ?? join(sources, '.cache');
  const folder = join(cache, `deploy-ramdisk-${hash('sha256', texts.join()).slice(0, 12)}`);
  if (fs.existsSync(join(folder, 'initrd.gz'))) return folder;
  building ??= promisify(execFile)('bash', [join(sources, 'build.sh'), folder], {
    timeout: buildMs,
  });
  try {
    await building;
    return folder;
  } catch (error) {
    const cause = messageOf(error).trim().split('\n').at(-1);
    throw new Failure(
      'invalid',
      'ramdisk-failed',
      `The deploy ramdisk could not be built (${cause}). Run tools/deploy-ramdisk/build.sh on Debian and copy its files to ${folder}`,
    );
  } finally {
    building = undefined;
  }
}
