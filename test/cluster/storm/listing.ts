/** Lists the names and lengths of one client's objects. */
import type { StormClient } from './storm-client.ts';

export interface Listed {
  readonly dialect: 'swift' | 's3';
  readonly prefix: string;
}

export async function listNames(
  client: StormClient,
  { dialect, prefix }: Listed,
): Promise<Map<string, number> | undefined> {
  const query = dialect === 's3' ? 'list-type=2' : 'format=json';
  const path = `/${dialect}?${query}&prefix=${encodeURIComponent(prefix)}`;
  const { status, body } = await client.request(dialect, 'list', { method: 'GET', path });
  if (status !== 200 && status !== 204) return undefined;
  const text = body.toString();
  if (dialect === 's3')
    return new Map(
      [...text.matchAll(/<Key>([^<]*)<\/Key>.*?<Size>(\d+)<\/Size>/gs)].map(
        ([, name = '', size]) => [name, Number(size)],
      ),
    );
  const rows = JSON.parse(text) as { name: string; bytes: number }[];
  return new Map(rows.map(({ name, bytes }) => [name, bytes]));
}
