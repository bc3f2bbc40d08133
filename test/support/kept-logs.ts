/** Saves the logs of a failed test before its clouds are removed. */
import * as fs from 'node:fs';
import { dirname, join } from 'node:path';
import { logsFolder } from './cloud.ts';

/** Copies the logs out of a cluster's folder, and returns their new location. */
export function keepLogs(cluster: string): string {
  const target = logsFolder();
  for (const path of fs.globSync(['*.log', '*/log/*.log'], { cwd: cluster })) {
    fs.mkdirSync(dirname(join(target, path)), { recursive: true });
    fs.copyFileSync(join(cluster, path), join(target, path));
  }
  return target;
}
