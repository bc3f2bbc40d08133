/** What the units of a mount have in common. */
import * as fs from 'node:fs';
import { tryTool } from '#common/system/tools';

/** A mount needs these units, so it starts after them and stops before them. */
export const neededUnits = ['network-online.target', 'pileus.service', 'pileus-objects.service'];

export const isSystemdRunning = (): boolean => fs.existsSync('/run/systemd/system');

export const isShuttingDown = async (): Promise<boolean> =>
  isSystemdRunning() &&
  (await tryTool(['systemctl', 'is-system-running'])).stdout.trim() === 'stopping';

/** systemd.syntax(7) has the escapes of JSON, and expands specifiers and variables. */
export const quoted = (word: string): string =>
  /^[\w/.,=-]+$/.test(word) ? word : JSON.stringify(word).replace(/[%$]/g, '$&$&');
