/** A release, checked out from the repository's history. It uses the installed packages. */
import * as fs from 'node:fs';
import { join } from 'node:path';
import { type DataFolder, findRunningPid } from '#membership/folder/data-folder';
import { lockBuildOf } from '../../support/build-lock.ts';
import {
  type CloudInfo,
  launcher,
  type RunOptions,
  type RunResult,
  root,
  run,
  runOk,
} from '../../support/cloud.ts';

export const releasesFolder = join(root, '.cache', 'released');
export const releases = [
  '196d9d5',
  '9fb59517',
  '88e80482',
  '8df1d06c',
  'd0dab476',
  '20d41286d',
  '8959b0c45',
] as const;
export type Release = (typeof releases)[number];

/** The only release that may run beside the working tree. */
export const previousRelease: Release = '8959b0c45';

/** From 0.4 on, a release reports its own version. */
export const isNumbered = (release: Release): boolean => dataFormats[release] >= 4;

/** Matches the refusal between a release and the working tree, which either side may word. */
export const refusalOf = (release: Release, machine = ''): RegExp =>
  new RegExp(
    `${machine} runs release ${isNumbered(release) ? '0.[4568].0' : '0.3 or earlier'}.* Stop all machines, install the newer`,
  );

/** The `formatVersion` that each release writes to `pileus.json`. */
export const dataFormats: Readonly<Record<Release, number>> = {
  '196d9d5': 1,
  '9fb59517': 2,
  '88e80482': 3,
  '8df1d06c': 4,
  d0dab476: 5,
  '20d41286d': 6,
  '8959b0c45': 7,
};

export async function releasedProgram(release: Release): Promise<ReleasedProgram> {
  const folder = join(releasesFolder, release);
  using _lock = await lockBuildOf(folder);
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

/** Whether a release, and not the working tree, runs the cloud in this folder. */
export const runsRelease = (folder: DataFolder): boolean =>
  fs.readFileSync(`/proc/${findRunningPid(folder)}/cmdline`, 'utf8').includes(releasesFolder);

export class ReleasedProgram {
  readonly folder: string;

  constructor(folder: string) {
    this.folder = folder;
  }

  /** The command line of the program, without arguments. */
  get command(): readonly string[] {
    const main = join(this.folder, 'cli/main.ts');
    return [process.execPath, '--disable-warning=ExperimentalWarning', main];
  }

  /** The launcher is the working tree's, as if that had been installed over the running release. */
  run(args: readonly string[], options: RunOptions = {}): Promise<RunResult> {
    const env = { PILEUS_LAUNCHER: launcher, ...options.env };
    return run(process.execPath, [...this.command.slice(1), ...args], { ...options, env });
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
