/** Reports the progress of a start to `pileus up` on standard error, and readiness to systemd. */
import * as fs from 'node:fs';
import { messageOf } from '#common/failure';
import { ifThere } from '#common/if-there';
import { tryToolSync } from '#common/system/tools';

const mark = 'starting: ';

export function reportStartStep(what: string): void {
  process.stderr.write(`${mark}${what}\n`);
}

/** The last step in the log of a starting process. */
export function lastStep(path: string): string {
  const lines = (ifThere(() => fs.readFileSync(path, 'utf8')) ?? '').split('\n');
  const last = lines.findLast((line) => line.startsWith(mark));
  return last?.slice(mark.length) ?? 'loading the program';
}

/** The error message in the log of a start, or undefined if it succeeded. */
export function lastStartFailure(path: string): string | undefined {
  const lines = (ifThere(() => fs.readFileSync(path, 'utf8')) ?? '').split('\n');
  return lines.findLast((line) => line.startsWith('pileus: '))?.slice('pileus: '.length);
}

/** The cloud already serves, so a failure must not keep it from systemd and from its signals. */
export async function showWelcome(show: () => Promise<void>): Promise<void> {
  try {
    await show();
  } catch (error) {
    process.stderr.write(
      `warning: Pileus is up, but its summary cannot be shown: ${messageOf(error)}. Run pileus status\n`,
    );
  }
}

const notifyMsMax = 10_000;

/** Under systemd, this makes `systemctl start` return. */
export function notifySystemdReady(): void {
  // Child processes must not notify systemd.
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
    process.stderr.write(`cannot notify systemd of readiness: ${failure.message}\n`);
}
