/** Heartbeats for long requests: the status first, then periodic whitespace, then the result. */
import { Buffer } from 'node:buffer';
import type { Clock, Logger } from '#common';
import type { Reply } from '../exchange.ts';

export const heartbeatSeconds = 10;

export interface HeartbeatServices {
  readonly clock: Clock;
  readonly log: Logger;
}

const blank = Buffer.from(' ');

export async function* withHeartbeat(
  clock: Clock,
  work: () => Promise<string>,
): AsyncIterable<Buffer> {
  yield blank;
  const outcome = work();
  while (!(await isOver(clock, outcome))) yield blank;
  yield Buffer.from(`\r\n\r\n${await outcome}`);
}

/** Returns the normal response if the work ends before the first heartbeat is due. */
export async function replyOrHeartbeat(
  { clock, log }: HeartbeatServices,
  type: string,
  work: Promise<Reply>,
): Promise<Reply> {
  if (await isOver(clock, work)) return await work;
  // Logged, because the client may have disconnected by then.
  work.catch((err) =>
    log.warn({ err }, 'a Swift request failed after its heartbeat response had started'),
  );
  const text = async () => {
    const { body } = await work;
    return typeof body === 'string' ? body : '';
  };
  return { status: 200, headers: { 'Content-Type': type }, body: withHeartbeat(clock, text) };
}

/** Whether the work ends before the next heartbeat. Its failure propagates. */
function isOver(clock: Clock, work: Promise<unknown>): Promise<boolean> {
  return new Promise((resolve, reject) => {
    const timer = clock.after(heartbeatSeconds * 1000, () => resolve(false));
    work.then(
      () => {
        timer.cancel();
        resolve(true);
      },
      (error) => {
        timer.cancel();
        reject(error);
      },
    );
  });
}
