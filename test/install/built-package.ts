/** Builds the packages, only when a source file is newer, since that takes minutes. */
import * as fs from 'node:fs';
import { join } from 'node:path';
import { lockBuildOf } from '../support/build-lock.ts';
import { root, runOk } from '../support/cloud.ts';
import { trackedFiles } from '../tidy/sources.ts';

const folder = join(root, '.cache', 'package');

export async function builtPackage(): Promise<string> {
  using _lock = await lockBuildOf(folder);
  fs.mkdirSync(folder, { recursive: true });
  const newest = Math.max(
    ...trackedFiles()
      .filter((path) => !path.startsWith('test/'))
      .map((path) => fs.statSync(join(root, path)).mtimeMs),
  );
  const built = fs
    .readdirSync(folder)
    .filter((name) => name.endsWith('.deb'))
    .map((name) => join(folder, name));
  const fresh = built.find((path) => fs.statSync(path).mtimeMs > newest);
  if (fresh !== undefined) return fresh;
  return (await runOk(join(root, 'tools/debian/build.sh'), [folder], patience)).trim();
}

/** Enough to download and unpack on a busy machine. */
const patience = { timeoutMs: 900_000 };

/** The container image, as the `LAYOUT:TAG` that umoci takes. */
export async function builtImage(): Promise<string> {
  const deb = await builtPackage();
  const layout = join(folder, 'image');
  using _lock = await lockBuildOf(layout);
  const index = join(layout, 'index.json');
  if (fs.existsSync(index) && fs.statSync(index).mtimeMs > fs.statSync(deb).mtimeMs)
    return `${layout}:latest`;
  fs.rmSync(layout, { recursive: true, force: true });
  const env = { PILEUS_DEB: deb };
  await runOk(join(root, 'tools/container/build.sh'), [layout], { ...patience, env });
  return `${layout}:latest`;
}

/** Copies the sources into a new repository with one commit, for installing from git. */
export async function copySources(into: string): Promise<void> {
  const name = '-c user.name=test -c user.email=test@localhost';
  const copy = `git -C "$0" ls-files -z | tar c -C "$0" --null -T - --ignore-failed-read | tar x -C "$1"
    cd "$1" && git init -q && git add . && git ${name} commit -qm sources`;
  fs.mkdirSync(into, { recursive: true });
  await runOk('sh', ['-ec', copy, root, into]);
}
