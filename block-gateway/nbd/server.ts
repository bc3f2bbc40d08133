/** The NBD server: its listeners, connection limits and shutdown. */
import { createServer, type Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import {
  type Address,
  type Clock,
  type Logger,
  type Metrics,
  type Net,
  renderAddress,
} from '#common';
import type { BlockGatewaySettings } from '../settings.ts';
import { Connection } from './connection.ts';
import type { NbdExports, NbdOrigin } from './exports.ts';
import { type Handshake, negotiate } from './handshake.ts';
import { countIo } from './io-counts.ts';
import { IoBuffers } from './reply-writer.ts';
import { sharedExports } from './shared-exports.ts';
import type { NbdTls } from './tls.ts';

export interface NbdServerOptions {
  readonly exports: NbdExports;
  readonly settings: BlockGatewaySettings;
  readonly net: Pick<Net, 'listen'>;
  readonly clock: Clock;
  readonly log: Logger;
  readonly metrics?: Metrics | undefined;
  /** If absent, STARTTLS is refused. */
  readonly tls?: NbdTls;
}

export interface NbdServer {
  /** Returns the TCP port, or 0 for a unix socket. `of` marks a compute host's own address. */
  listen(address: Address, of?: { readonly host: string }): Promise<number>;
  /** Serves a stream that another listener has authenticated. */
  accept(stream: Duplex, client: NbdOrigin, handshake?: Handshake): void;
  readonly connections: number;
  /** Stops listening, and disconnects clients once their requests end or `leaveMsMax` passes. */
  close(): Promise<void>;
}

/** Clients resend unanswered requests to the next server, so cutting them off is safe. */
const leaveMsMax = 2000;
/** Ends abandoned connections, which keep their volume open. Node sends ten probes. */
const keepAlive = { keepAlive: true, keepAliveInitialDelay: 300_000 };

export function createNbdServer(options: NbdServerOptions): NbdServer {
  const { settings, net, log, clock } = options;
  const connections = new Set<Connection>();
  const servers: ReturnType<typeof createServer>[] = [];
  const buffers = new IoBuffers();
  const exports = sharedExports(options.exports, settings.connectionsMax);
  const counts = options.metrics === undefined ? {} : countIo(options.metrics);
  let handshakes = 0;
  let isClosed = false;

  const accept: NbdServer['accept'] = (accepted, client, handshake = negotiate) => {
    if (isClosed || accepted.destroyed) {
      accepted.destroy();
      return;
    }
    if (connections.size >= settings.connectionsMax || handshakes >= settings.handshakesMax) {
      log.warn(
        { connections: connections.size, handshakes },
        'rejected an NBD connection: connection limit reached',
      );
      accepted.destroy();
      return;
    }
    handshakes++;
    const ended = () => connections.delete(connection);
    const connection: Connection = new Connection(accepted, {
      settings,
      log,
      buffers,
      counts,
      ended,
    });
    connections.add(connection);
    void connection.start({ ...options, exports, client, handshake }).finally(() => handshakes--);
  };

  return {
    accept,
    get connections() {
      return connections.size;
    },
    async listen(address, of) {
      const client = of === undefined ? { local: 'path' in address } : { local: false, ...of };
      const listening = { noDelay: true, pauseOnConnect: true, allowHalfOpen: true, ...keepAlive };
      const server = createServer(listening, (accepted) =>
        accept(accepted, {
          ...client,
          remote: isRemote(accepted),
          address: accepted.remoteAddress,
        }),
      );
      await net.listen(server, address);
      server.on('error', (error) => log.error({ err: error }, 'an NBD listener failed'));
      servers.push(server);
      const bound = server.address();
      log.info({ address: renderAddress(address) }, 'NBD listener started');
      return typeof bound === 'object' && bound !== null ? bound.port : 0;
    },
    async close() {
      isClosed = true;
      const closing = servers.map(
        (server) => new Promise<void>((resolve) => server.close(() => resolve())),
      );
      for (const connection of connections) connection.leave();
      const late = clock.after(leaveMsMax, () => {
        for (const connection of connections) connection.destroy();
      });
      await Promise.all(closing);
      late.cancel();
      // The listeners do not wait for streams that came through `accept`.
      for (const connection of connections) connection.destroy();
    },
  };
}

function isRemote({ remoteAddress, localAddress }: Socket): boolean {
  return remoteAddress !== localAddress && !/^(::ffff:)?127\./.test(remoteAddress ?? '');
}
