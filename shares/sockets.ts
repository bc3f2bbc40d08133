/** The TCP sockets of other processes, from the kernel's tables (proc_net(5)). */
import * as fs from 'node:fs';

export interface Socket {
  readonly isListening: boolean;
  readonly port: number;
  /** Of an IPv6 address, the last four bytes, which are those of a mapped IPv4 address. */
  readonly client: string;
  readonly clientPort: number;
}

/** Those that listen or are connected. */
export async function readSockets(): Promise<Socket[]> {
  const tables = ['/proc/net/tcp', '/proc/net/tcp6'].filter((path) => fs.existsSync(path));
  const texts = await Promise.all(tables.map((path) => fs.promises.readFile(path, 'latin1')));
  const rows = texts.join('').matchAll(/: \w+:(\w{4}) \w*(\w{8}):(\w{4}) (01|0A) /g);
  return Array.from(rows, ([, port = '', client = '', clientPort = '', state]) => ({
    isListening: state === '0A',
    port: Number.parseInt(port, 16),
    // In the byte order of x86-64 and arm64.
    client: Buffer.from(client, 'hex').reverse().join('.'),
    clientPort: Number.parseInt(clientPort, 16),
  }));
}
