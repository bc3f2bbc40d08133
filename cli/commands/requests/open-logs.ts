/** Where `pileus requests` reads: through the running cloud, or else from this machine's files. */
import * as fs from 'node:fs';
import { systemClock } from '#common/clock';
import { isFailure } from '#common/failure';
import type { DataFolder } from '#membership/folder/data-folder';
import { searchRequests } from '#proxy/request-log/search';
import { call } from '#server/operator/client';
import type { RequestLogs } from './merged-logs.ts';

export async function openRequestLogs(folder: DataFolder): Promise<RequestLogs> {
  try {
    return {
      machines: await call(folder, 'request-machine-list'),
      search: (machine, query) => call(folder, 'request-list', { machine, ...query }),
    };
  } catch (error) {
    const isDown = isFailure(error) && ['not-running', 'starting'].includes(error.code);
    if (!isDown || !fs.existsSync(folder.path('log', 'requests'))) throw error;
    process.stderr.write("No cloud answers here, so only this machine's log is searched.\n");
    return localRequestLog(folder);
  }
}

export function localRequestLog(folder: DataFolder): RequestLogs {
  const parts = { disk: folder.disk, path: folder.path('log', 'requests'), clock: systemClock };
  return { machines: [''], search: (_machine, query) => searchRequests(parts, query) };
}
