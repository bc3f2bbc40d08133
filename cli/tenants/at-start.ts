/** `PILEUS_TENANTS_FILE`: each `pileus up` applies that file, as containers need. */
import * as fs from 'node:fs';
import { Failure, isFailure } from '#common/failure';
import type { DataFolder } from '#membership/folder/data-folder';
import { printableLine } from '../commands/printable.ts';
import { linesOf } from '../error-lines.ts';
import { exitCodes } from '../exit-codes.ts';
import { confirm, makeChanges, planFile, titleOf } from './apply-file.ts';
import { localConnection } from './connection.ts';
import { readTenantsFile, type TenantsFile } from './file/tenants-file.ts';
import { findFlag } from './file/values.ts';

export interface TenantsAtStart {
  /** Makes the image's health check fail until `apply` ends, so that applications wait. */
  announce(): void;
  /** After a crash, whose restart applies nothing. */
  withdraw(): void;
  /** Prints the changes or the failure, and returns an exit code. */
  apply(): Promise<number>;
}

/** A mistake refuses only the first start. A cloud that has data must start regardless. */
export function tenantsAtStart(
  folder: DataFolder,
  path: string,
  env: NodeJS.ProcessEnv,
): TenantsAtStart {
  const read = () => ({ file: readTenantsFile(path, env), yes: isConfirmedBy(env) });
  if (!fs.existsSync(folder.path('pileus.json'))) read();
  const marker = folder.path('run', 'applying-tenants');
  const withdraw = () => fs.rmSync(marker, { force: true });
  return {
    withdraw,
    announce: () => fs.writeFileSync(marker, ''),
    apply: async () => {
      try {
        const { file, yes } = read();
        log(await apply(folder, file, yes));
        return 0;
      } catch (error) {
        if (!isFailure(error)) throw error;
        const [first, ...others] = linesOf(error);
        log([`warning: PILEUS_TENANTS_FILE: ${first}`, ...others]);
        return exitCodes[error.kind];
      } finally {
        withdraw();
      }
    },
  };
}

function log(lines: readonly string[]): void {
  for (const line of lines) process.stderr.write(`${printableLine(line)}\n`);
}

function isConfirmedBy({ PILEUS_TENANTS_CONFIRM: typed }: NodeJS.ProcessEnv): boolean {
  const yes = findFlag(typed || 'no');
  if (yes !== undefined) return yes;
  throw new Failure('invalid', 'bad-environment', 'PILEUS_TENANTS_CONFIRM must be yes or no');
}

async function apply(folder: DataFolder, file: TenantsFile, yes: boolean): Promise<string[]> {
  const connection = localConnection(folder);
  const { changes } = await planFile(file, connection, {});
  await confirm(changes, { yes, confirmation: 'start with PILEUS_TENANTS_CONFIRM=yes' });
  await makeChanges(changes, connection.call);
  return changes.map(
    (change) => `${file.path}: ${titleOf(change)}${change.warning ? `; ${change.warning}` : ''}`,
  );
}
