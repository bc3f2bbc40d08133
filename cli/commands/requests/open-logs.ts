/** Where `pileus requests` reads: through the running cloud, or else from this machine's files. */
import * as fs from 'node:fs';
import { systemClock } from '#common/clock';
import { isFailure } from '#common/failure';
import type { DataFolder } from '#membership/folder/data-folder';
import { searchRequests } from '#proxy/request-log/search';
import { call } from '#server/operator/client';
import type { RequestLogs } from './merged-logs.ts';

/** A key works in all joined regions, so a search for a key includes their logs. */
export async function openRequestLogs(
  folder: DataFolder,
  withRegions = false,
): Promise<RequestLogs> {
  const local = localRequestLog(folder);
  const list = () => call(folder, 'request-machine-list');
  const machines = await list().catch((error: unknown) => {
    if (!isDown(error) || !fs.existsSync(folder.path('log', 'requests'))) throw error;
    process.stderr.write("No cloud answers here, so only this machine's log is searched.\n");
    return local.machines;
  });
  const elsewhere = !withRegions
    ? []
    : await call(folder, 'request-region-list').catch((error: unknown) =>
        isDown(error) || (isFailure(error) && error.code === 'no-such-call')
          ? []
          : Promise.reject(error),
      );
  // The cloud may stop and start while a log is followed. Positions are the same in the files.
  return {
    machines: [...machines, ...elsewhere],
    others: () =>
      list().then(
        (all) => all.slice(1),
        (error: unknown) => (isDown(error) ? [] : Promise.reject(error)),
      ),
    search: (machine, query) =>
      call(folder, 'request-list', { machine, ...query }).catch((error: unknown) => {
        if (!isDown(error) || machine !== machines[0]) throw error;
        return local.search(machine, query);
      }),
  };
}

const isDown = (error: unknown): boolean =>
  isFailure(error) &&
  (error.kind === 'closed' || ['not-running', 'starting', 'cloud-went-away'].includes(error.code));

export function localRequestLog(folder: DataFolder): RequestLogs {
  const parts = { disk: folder.disk, path: folder.path('log', 'requests'), clock: systemClock };
  return { machines: [''], search: (_machine, query) => searchRequests(parts, query) };
}
