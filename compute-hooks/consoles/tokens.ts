/** Console tokens: short-lived, valid for one connection, and stored only as hashes. */
import { createHash } from 'node:crypto';
import { randomUuid, toleratedSkewUs } from '#common';
import { insertRows } from '#core/state';
import type { ComputeCore } from '../core.ts';
import type { ConsoleRow } from '../tables.ts';

export interface NewConsole {
  readonly serverId: string;
  readonly kind: string;
  /** The requesting user's authorization. The console closes when it is revoked. */
  readonly standing: string;
}

export async function createConsoleToken(
  core: ComputeCore,
  { serverId, kind, standing }: NewConsole,
): Promise<string> {
  const token = randomUuid(core.random);
  const now = core.clock.latestUs();
  await core.change(async (transaction) => {
    await transaction
      .deleteFrom('compute_console')
      .where('until_us', '<=', core.clock.earliestUs())
      .execute();
    await insertRows(transaction, 'compute_console', {
      id: hashOf(token),
      server_id: serverId,
      kind,
      standing,
      until_us: now + core.settings.consoleTokenMs * 1000,
    });
  });
  return token;
}

export async function findConsole(
  core: ComputeCore,
  token: string,
): Promise<ConsoleRow | undefined> {
  const nowUs = core.clock.latestUs();
  return core.db
    .selectFrom('compute_console')
    .selectAll()
    .where('id', '=', hashOf(token))
    .where('until_us', '>', nowUs)
    .where('until_us', '<', nowUs + core.settings.consoleTokenMs * 1000 + toleratedSkewUs)
    .executeTakeFirst();
}

/** Consumes the token. Of two concurrent calls, only one succeeds. */
export async function consumeConsoleToken(
  core: ComputeCore,
  token: string,
): Promise<ConsoleRow | undefined> {
  const row = await findConsole(core, token);
  if (row === undefined) return undefined;
  const taken = await core.db
    .deleteFrom('compute_console')
    .where('id', '=', row.id)
    .executeTakeFirst();
  return taken.numDeletedRows === 1n ? row : undefined;
}

const hashOf = (token: string): string => createHash('sha256').update(token).digest('hex');
