/** The files at which a process or a thread of the program begins, relative to `root`. */
import { realpathSync } from 'node:fs';
import { join, relative } from 'node:path';
import { fileURLToPath } from 'node:url';
import { commandFiles } from '../../cli/command-table.ts';

export const root = join(import.meta.dirname, '../..');
/** The program's path may be a symbolic link; see the launcher. */
export const real = realpathSync(root);

export const mainFile = 'cli/main.ts';
export const tableFile = 'cli/command-table.ts';
/** An entry of that table. In a bundle it becomes a function that returns the module. */
export const commandFile = /new URL\(('[^']+'), import\.meta\.url\)/g;

export const commands = new Map(
  [...commandFiles].map(([name, file]) => [name, relative(root, fileURLToPath(file))]),
);

/** Threads and child processes. */
export const threads = [
  'bench/load-thread.ts',
  'bench/neighbours/busy-thread.ts',
  'cloud/balancer/certificates/pem.ts',
  'cloud/billing/invoices/pdf-thread.ts',
  'cloud/billing/money/report-thread.ts',
  'cloud/image/content/digest-thread.ts',
  'cloud/metering/work/thread.ts',
  'cloud/orchestration/jobs/thread.ts',
  'core/state/sqlite/thread.ts',
  'common/mounts/link/link-main.ts',
  'common/work/task-thread.ts',
  'proxy/s3/notify/transports/delivery-main.ts',
  'server/member/copier-main.ts',
  'server/planes/control-plane-main.ts',
  'server/workers/indexes/index-main.ts',
  'server/workers/worker-main.ts',
];
