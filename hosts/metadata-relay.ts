/** Relays a guest's metadata request to the controller, with the guest's network and address. */
import { request as httpRequest, type IncomingMessage, type ServerResponse } from 'node:http';
import type { Duplex } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import type { MetadataRequest } from '#cloud/network';
import { type Logger, messageOf } from '#common';
import { metadataPath } from '#membership/cluster-port';

export function metadataRelay(connect: () => Promise<Duplex>, log: Logger) {
  return (guest: MetadataRequest, request: IncomingMessage, response: ServerResponse): void => {
    const fail = (error: unknown): void => {
      log.warn(`metadata: ${messageOf(error)}`);
      if (!response.headersSent) response.writeHead(503);
      response.end();
    };
    const forward = (socket: Duplex): void => {
      const upstream = httpRequest({
        createConnection: () => socket,
        method: request.method,
        path: `${metadataPath}${request.url ?? '/'}`,
        headers: {
          ...request.headers,
          connection: 'close',
          'pileus-network': guest.networkId,
          'pileus-address': guest.address,
        },
      });
      upstream.once('response', (answer) => {
        response.writeHead(answer.statusCode ?? 502, answer.headers);
        pipeline(answer, response).catch(() => response.destroy());
      });
      upstream.on('error', fail);
      // If the guest disconnects, `upstream` reports it.
      pipeline(request, upstream).catch(() => upstream.destroy());
    };
    connect()
      .then((socket) => {
        response.once('close', () => socket.destroy());
        forward(socket);
      })
      .catch(fail);
  };
}
