/** Runs the child process that copies the database between SQLite and PostgreSQL. */
import { fork } from 'node:child_process';
import { Failure } from '#common';
import type { FailoverMember } from '../election/failover-member.ts';

type Location = { readonly path: string } | { readonly url: string };

export type CopierRequest =
  | { readonly migrate: Location }
  | { readonly copy: { readonly source: Location; readonly target: Location } };

export type CopierReply = { readonly result: object } | { readonly error: string };

const lifeMsMax = 3_600_000;

/** `work` must send one request at a time. */
export async function withCopier(
  { copierProgram, context }: Pick<FailoverMember, 'copierProgram' | 'context'>,
  work: (send: (request: CopierRequest) => Promise<object>) => Promise<void>,
  signal?: AbortSignal,
): Promise<void> {
  const execArgv = process.execArgv.filter((flag) => !flag.startsWith('--inspect'));
  const child = fork(copierProgram, [String(process.pid)], { execArgv, signal });
  const deadline = context.clock.after(lifeMsMax, () => child.kill());
  const ended = new Promise<CopierReply>((resolve) => {
    child.on('error', ({ message }) => resolve({ error: message }));
    child.once('exit', (status, killed) =>
      resolve({
        error: `The database copier exited with ${killed ?? status}. Check the machine's memory`,
      }),
    );
  });
  try {
    await work(async (request) => {
      child.send(request);
      const reply = await Promise.race([
        ended,
        new Promise<CopierReply>((resolve) => child.once('message', resolve)),
      ]);
      if ('result' in reply) return reply.result;
      throw new Failure('unreachable', 'state-copy-failed', reply.error);
    });
  } finally {
    deadline.cancel();
    child.kill('SIGKILL');
  }
}
