/** Clients that write one key at the same time, each through a member of its own. */
import type { S3Call, S3ClientResponse } from './s3-client.ts';

/** Sends a request as the given client. */
export type Send = (client: number, call: S3Call) => Promise<S3ClientResponse>;

export const together = <T>(clients: number, run: (client: number) => Promise<T>): Promise<T[]> =>
  Promise.all(Array.from({ length: clients }, (_, client) => run(client)));

/** Makes `count` requests in all, and counts them by status. */
export async function overwrite(
  put: (client: number, body: string) => Promise<{ readonly status: number }>,
  { clients, count }: Readonly<Record<'clients' | 'count', number>>,
): Promise<Record<number, number>> {
  const statuses: Record<number, number> = {};
  let sent = 0;
  await together(clients, async (client) => {
    while (sent < count) {
      const { status } = await put(client, `${sent++}`.padEnd(1000));
      statuses[status] = (statuses[status] ?? 0) + 1;
    }
  });
  return statuses;
}

/** The answers to one race for a new key: first that of the stored object's writer. */
export async function raceForLock(send: Send, path: string, clients: number): Promise<number[]> {
  const headers = { 'if-none-match': '*' };
  const replies = await together(clients, (client) =>
    send(client, { method: 'PUT', path, headers, body: `${client}` }),
  );
  const winner = Number((await send(0, { method: 'GET', path })).body.toString());
  const statuses = replies.map(({ status }) => status);
  return [...statuses.splice(winner, 1), ...statuses];
}

/** Raises the number in an object with `If-Match`. Undefined if the object could not be read. */
export async function raiseCounter(
  send: (call: S3Call) => Promise<S3ClientResponse>,
  path: string,
): Promise<number | undefined> {
  const read = await send({ method: 'GET', path });
  if (read.status !== 200) return undefined;
  const headers = { 'if-match': String(read.headers.etag) };
  return (await send({ method: 'PUT', path, headers, body: `${Number(read.body) + 1}` })).status;
}
