/** What a start is doing, in lines of standard error: `up` shows the last one of the process that it waits for. systemd is told when it is over. */
import * as fs from 'node:fs';
import { ifThere } from '#common/if-there';
import { tryToolSync } from '#common/system/tools';

const mark = 'starting: ';

export function sayStep(what: string): void {
  process.stderr.write(`${mark}${what}\n`);
}

/** The last step in what a starting process has said; before its first one it still reads the program. */
export function lastStep(path: string): string {
  const lines = (ifThere(() => fs.readFileSync(path, 'utf8')) ?? '').split('\n');
  const last = lines.findLast((line) => line.startsWith(mark));
  return last?.slice(mark.length) ?? 'loading the program';
}

const notifyMsMax = 10_000;

/** When systemd started this process, `systemctl start` returns now, and what is typed next finds the cloud. */
export function tellReady(): void {
  // Whatever this process starts is no service of systemd's.
  const { NOTIFY_SOCKET: socket } = process.env;
  delete process.env.NOTIFY_SOCKET;
  if (socket === undefined) return;
  const options = {
    inheritsEnvironment: true,
    env: { NOTIFY_SOCKET: socket },
    timeoutMs: notifyMsMax,
  };
  const { failure } = tryToolSync(['systemd-notify', '--ready'], options);
  if (failure !== undefined)
    process.stderr.write(`cannot notify systemd of readiness: ${failure.message}
`);
}
