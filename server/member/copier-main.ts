/**
 * The process that copies the database between SQLite and PostgreSQL. In the data plane that would
 * stall requests, and keep every migration in memory.
 */

import {
  defaultsOf,
  dieWithParent,
  messageOf,
  silentLogger,
  systemClock,
  systemDisk,
} from '#common';
import { loadCopier, openState, stateSettings } from '#core/state';
import type { CopierReply, CopierRequest } from '#failover/open-failover';
import { allMigrations } from '../control-plane/services/migrations.ts';

const { copyDatabase } = await loadCopier();

async function answer(request: CopierRequest): Promise<object> {
  if ('copy' in request) return copyDatabase(request.copy);
  const { path, url } = { path: '', url: '', ...request.migrate };
  const settings = { ...defaultsOf(stateSettings), url };
  const state = await openState({
    path,
    settings,
    migrations: allMigrations,
    disk: systemDisk,
    clock: systemClock,
    log: silentLogger,
  });
  await state.close();
  return {};
}

const reply = (message: CopierReply) => process.send?.(message);
dieWithParent(Number(process.argv[2]));
process.on('message', (request: CopierRequest) => {
  answer(request).then(
    (result) => reply({ result }),
    (error: unknown) => reply({ error: messageOf(error) }),
  );
});
