/** Builds the deploy kernel and ramdisk at first use, into a cache outside the data folder. */
import { hash } from 'node:crypto';
import * as fs from 'node:fs';
import { join } from 'node:path';
import { Failure } from '#common';
import { buildCacheFolder } from '#common/system/environment';
import { lastErrorLine, type ToolResult, tryTool } from '#common/system/tools';

const sources = join(import.meta.dirname, '../../tools/deploy-ramdisk');
const buildMs = 840_000;

let building: Promise<ToolResult> | undefined;

/** The folder is named after the sources, so an upgrade that changes them builds a new one. */
export async function ensureRamdisk(): Promise<string> {
  const texts = ['build.sh', 'init', 'modules'].map((name) =>
    fs.readFileSync(join(sources, name), 'utf8'),
  );
  const cache = buildCacheFolder() ?? join(sources, '.cache');
  const folder = join(cache, `deploy-ramdisk-${hash('sha256', texts.join()).slice(0, 12)}`);
  if (fs.existsSync(join(folder, 'initrd.gz'))) return folder;
  building ??= tryTool(['bash', join(sources, 'build.sh'), folder], {
    inheritsEnvironment: true,
    timeoutMs: buildMs,
    killSignal: 'SIGTERM',
  }).finally(() => {
    building = undefined;
  });
  const result = await building;
  if (result.failure === undefined) return folder;
  throw new Failure(
    'invalid',
    'ramdisk-failed',
    `The deploy ramdisk could not be built (${lastErrorLine(result)}). Run tools/deploy-ramdisk/build.sh on Debian and copy its files to ${folder}`,
  );
}
