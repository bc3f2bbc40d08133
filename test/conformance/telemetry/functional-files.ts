/** Runs Gnocchi's gabbi files, each against an empty service. */
import * as fs from 'node:fs';
import { join } from 'node:path';
import { run } from '../../support/cloud.ts';
import { startMeasureService } from './measure-service.ts';

export interface Outcome {
  readonly name: string;
  readonly outcome: 'ok' | 'failed' | 'skipped';
  readonly why: string;
}

const folderIn = (packages: string) => join(packages, 'gnocchi/tests/functional/gabbits');

export const filesIn = (packages: string): readonly string[] =>
  fs
    .readdirSync(folderIn(packages))
    .flatMap((file) => /^(\w.*)\.yaml$/.exec(file)?.[1] ?? [])
    .sort();

export async function runFiles(packages: string, names: readonly string[]): Promise<Outcome[]> {
  const { port, close } = await startMeasureService();
  try {
    return await runGabbi(folderIn(packages), names, { port, env: {} });
  } finally {
    await close();
  }
}

export interface GabbiOptions {
  /** The service's port, for files that have only paths. */
  readonly port: number;
  /** The values of `$ENVIRON`. */
  readonly env: Readonly<Record<string, string>>;
}

export async function runGabbi(
  folder: string,
  names: readonly string[],
  { port, env }: GabbiOptions,
): Promise<Outcome[]> {
  const args = [join(import.meta.dirname, 'files.py'), String(port), folder, ...names];
  const ran = await run('/usr/bin/python3', args, { env, timeoutMs: 1_800_000 });
  if (ran.code !== 0) throw new Error(`${ran.stdout.slice(-2_000)}\n${ran.stderr}`);
  const lines = ran.stdout.split('\n').filter((line) => line.startsWith('{'));
  return lines.map((line) => JSON.parse(line) as Outcome);
}
