/** The problems that `status` lists about services that are not running. */
import type { CloudServiceStatus } from './cloud-status.ts';

function summaryOf({ name, state, waitsFor }: CloudServiceStatus): string {
  if (state === 'disabled') return `service ${name} is not enabled`;
  if (state === 'waiting') return `service ${name} waits for ${waitsFor}, which failed to start`;
  return `service ${name} failed to start`;
}

export const outageText = (line: CloudServiceStatus): string =>
  `${summaryOf(line)}: ${line.cause}. Remedy: ${line.remedy}`;

/** For anonymous clients: a cause can name files of the data folder. */
export const publicOutageText = (line: CloudServiceStatus): string =>
  line.state === 'disabled' ? outageText(line) : `${summaryOf(line)}; see \`pileus status\``;

/** The services that should be running and are not. */
export const downServices = (lines: readonly CloudServiceStatus[]): CloudServiceStatus[] =>
  lines.filter(({ state }) => state === 'failed' || state === 'waiting');
