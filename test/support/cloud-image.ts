/** Builds a stock Debian image with cloud-init (`tools/cloud-image`), and caches it per user. */
import { createHash } from 'node:crypto';
import * as fs from 'node:fs';
import { homedir } from 'node:os';
import { join } from 'node:path';
import { lockBuildOf } from './build-lock.ts';
import { root, runOk } from './cloud.ts';

const recipe = join(root, 'tools/cloud-image');
const buildMsMax = 3_600_000;

/** `more` names a folder of the recipe with additional content. */
export async function cloudImage(more?: 'agents'): Promise<string> {
  const hash = createHash('sha256');
  const folders = [recipe, ...(more === undefined ? [] : [join(recipe, more)])];
  for (const folder of folders)
    for (const entry of fs.readdirSync(folder, { withFileTypes: true }).sort(byName))
      if (entry.isFile() && entry.name !== 'README.md')
        hash.update(fs.readFileSync(join(folder, entry.name)));
  const cacheFolder = join(process.env.XDG_CACHE_HOME ?? join(homedir(), '.cache'), 'pileus');
  const name = ['cloud-image', ...(more === undefined ? [] : [more])].join('-');
  const file = join(cacheFolder, `${name}-${hash.digest('hex').slice(0, 12)}.qcow2`);
  const args = more === undefined ? [file] : ['--with', join(recipe, more), file];
  using _lock = await lockBuildOf(file);
  if (!fs.existsSync(file)) await runOk(join(recipe, 'build.sh'), args, { timeoutMs: buildMsMax });
  return file;
}

const byName = (one: fs.Dirent, other: fs.Dirent) => (one.name < other.name ? -1 : 1);
