/** A release of this program, out of the repository's history; it runs on the packages that are installed here. */
import * as fs from 'node:fs';
import { join } from 'node:path';
import {
  type CloudInfo,
  type Ran,
  type RunOptions,
  root,
  run,
  runOk,
} from '../../support/cloud.ts';

export const releases = ['196d9d5', '9fb59517'] as const;

export async function releasedProgram(
  release: (typeof releases)[number],
): Promise<ReleasedProgram> {
  const folder = join(root, '.cache', 'released', release);
  if (!fs.existsSync(folder)) {
    const draft = `${folder}.new`;
    fs.rmSync(draft, { recursive: true, force: true });
    fs.mkdirSync(draft, { recursive: true });
    await runOk('sh', ['-c', 'git archive "$0" | tar x -C "$1"', release, draft]);
    fs.symlinkSync(join(root, 'node_modules'), join(draft, 'node_modules'));
    fs.renameSync(draft, folder);
  }
  return new ReleasedProgram(folder);
}

export class ReleasedProgram {
  readonly folder: string;

  constructor(folder: string) {
    this.folder = folder;
  }

  run(args: readonly string[], options?: RunOptions): Promise<Ran> {
    const main = join(this.folder, 'cli/main.ts');
    return run(process.execPath, ['--disable-warning=ExperimentalWarning', main, ...args], options);
  }

  async json(args: readonly string[], options?: RunOptions): Promise<unknown> {
    const ran = await this.run([...args, '--json'], options);
    if (ran.code !== 0) throw new Error(`${args.join(' ')}: ${ran.code}\n${ran.stderr}`);
    return JSON.parse(ran.stdout);
  }

  async up(data: string, ...args: string[]): Promise<CloudInfo> {
    return (await this.json(['up', '--data', data, ...args])) as CloudInfo;
  }
}
