/** The SFTP listener. It is loaded only if SFTP is on. */
import { type AddressInfo, createServer } from 'node:net';
import { type Address, type Net, Shares } from '#common';
import { noteEnded } from '../request-log/note-ended.ts';
import type { RequestRecorder } from '../request-log/recorder.ts';
import type { ProxySettings } from '../settings.ts';
import { type ConnectionParts, SshConnection } from './connection.ts';

export interface SftpOptions
  extends Omit<ConnectionParts, 'ended' | 'connections' | 'early' | 'track'> {
  readonly address: Address;
  readonly net: Net;
  readonly settings: ProxySettings;
  readonly requests?: RequestRecorder | undefined;
}

export interface SftpServer {
  readonly port: number;
  /** Closes all connections, and discards their unfinished uploads. */
  close(): Promise<void>;
}

export const loginsMax = 128;
const connectionsMax = 512;
/** Its queued requests, and its unsent responses. */
const sessionBytes = 1024 ** 2;
const earlyBytesMax = 128 * 1024 ** 2;

export async function listenSftp(options: SftpOptions): Promise<SftpServer> {
  const open = new Set<SshConnection>();
  const working = new Set<Promise<void>>();
  // Sessions and early writes come on top of the budget, in proportion to it.
  const bytes = options.memoryBudget.transfers.slotsMax;
  const parts: ConnectionParts = {
    ...options,
    ended: noteEnded('sftp', options),
    connections: new Shares(Math.min(connectionsMax, Math.floor((2 * bytes) / sessionBytes))),
    early: new Shares(Math.min(earlyBytesMax, 2 * bytes)),
    track: (work) => {
      working.add(work);
      void work.then(() => working.delete(work));
    },
  };
  const server = createServer({ noDelay: true }, (socket) => {
    makeRoom(open);
    try {
      const connection = new SshConnection(socket, parts);
      open.add(connection);
      socket.once('close', () => open.delete(connection));
    } catch (err) {
      options.log.error({ err }, 'the SFTP host key is not a private key without a passphrase');
      socket.destroy();
    }
  });
  await options.net.listen(server, options.address);
  server.on('error', (err) => options.log.warn({ err }, 'cannot accept an SSH connection'));
  return {
    port: (server.address() as AddressInfo).port,
    close: async () => {
      const closed = new Promise((resolve) => server.close(resolve));
      for (const { socket } of open) socket.destroy();
      await closed;
      // A request may be waiting for a rate limit.
      const late = Promise.withResolvers<void>();
      const timer = options.clock.after(options.settings.closeMs, late.resolve);
      await Promise.race([Promise.all(working), late.promise]);
      timer.cancel();
    },
  };
}

/** Closes the oldest login of the address that has most, so that a flood keeps nobody else out. */
function makeRoom(open: ReadonlySet<SshConnection>): void {
  const logins = [...open].filter(({ login, socket }) => login === undefined && !socket.destroyed);
  if (logins.length < loginsMax) return;
  const byAddress = [...Map.groupBy(logins, ({ address }) => address).values()];
  byAddress.sort((one, other) => other.length - one.length)[0]?.[0]?.socket.destroy();
}
