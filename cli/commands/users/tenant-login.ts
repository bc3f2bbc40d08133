/** What a new user of a project needs to start: the dashboard's address and an `openrc`. */
import * as fs from 'node:fs';
import { resolve } from 'node:path';
import { Failure, messageOf } from '#common/failure';
import { shellWord } from '#common/system/environment';
import type { CloudInfo, CreatedUser } from '#core/control/calls/call-results';
import { renderOpenrc } from '#server/interfaces/client-files';

interface TenantLogin {
  readonly dashboard: string | undefined;
  /** Absent if the `openrc` was written to a file. */
  readonly openrc?: string;
}

interface LoginOptions {
  readonly password: string;
  /** A password that the operator has chosen is never printed, since output ends up in logs. */
  readonly isGenerated: boolean;
  readonly file: string | undefined;
}

/** Creates the file first, so that no user is created whose password cannot be saved. */
export async function withNewFile<T>(file: string | undefined, work: () => Promise<T>): Promise<T> {
  if (file === undefined) return await work();
  try {
    fs.writeFileSync(file, '', { flag: 'wx', mode: 0o600 });
  } catch (cause) {
    const message = `Cannot create the openrc (${messageOf(cause)}). Give --openrc a new file`;
    throw new Failure('invalid', 'file-unwritable', message, { cause });
  }
  return await work().catch((error: unknown) => {
    fs.rmSync(file);
    throw error;
  });
}

export function giveLogin(
  { name, project, s3 = { access_key: '', secret_key: '' } }: CreatedUser,
  { data: _, ...info }: CloudInfo,
  { password, isGenerated, file }: LoginOptions,
): TenantLogin {
  const shown = isGenerated || file !== undefined ? password : '';
  const admin = { username: name, project, domain: info.admin.domain, password: shown };
  const openrc = renderOpenrc({ ...info, admin, s3 }, info.s3_region);
  const { dashboard } = info.endpoints;
  if (file === undefined) return { dashboard, openrc };
  fs.writeFileSync(file, openrc, { flush: true });
  return { dashboard };
}

export const renderLogin = ({ dashboard, openrc }: TenantLogin, file = ''): string =>
  [
    ...(dashboard ? [`The user logs in to the dashboard at ${dashboard}`] : []),
    openrc === undefined
      ? `The password is in the user's openrc. Load it with: . ${shellWord(resolve(file))}`
      : `For a shell, the user saves and loads these lines:\n\n# openrc\n${openrc.trimEnd()}`,
  ].join('\n');
