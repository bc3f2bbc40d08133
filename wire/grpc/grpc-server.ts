/** Serves devices over gRPC, on connections that the node's listener has authenticated. */

import type { Socket } from 'node:net';
import type { Logger } from '#common';
import { exchangePath, messageBytesMax } from '../codec/frames.ts';
import type { WireSettings } from '../settings.ts';
import type { NodeTransport } from '../transport.ts';
import { grpcServerTransport, identityCodec } from './grpc-transport.ts';
import { widenWindow } from './http2-window.ts';
import { type Grpc, grpc } from './library.ts';
import { addStandardServices } from './standard-services.ts';

export interface GrpcServerParts {
  readonly settings: WireSettings;
  readonly log: Logger;
  readonly serve: (link: NodeTransport) => void;
}

export interface GrpcServer {
  accept(socket: Socket): void;
  leave(): void;
  close(): void;
}

/** Per connection. A node opens only one. */
const streamsMax = 32;

export function createGrpcServer(parts: GrpcServerParts): GrpcServer {
  const { settings, log } = parts;
  const server = new (grpc().Server)({
    'grpc.enable_channelz': 0,
    'grpc.max_concurrent_streams': streamsMax,
    'grpc.max_receive_message_length': messageBytesMax,
    'grpc.max_send_message_length': messageBytesMax,
    'grpc.keepalive_time_ms': settings.keepaliveMs,
    'grpc.keepalive_timeout_ms': settings.keepaliveMs,
  });
  const exchange = (call: Grpc.ServerDuplexStream<Buffer, Buffer>) => {
    if (!widenWindow(call, settings.flowWindowBytes))
      log.warn('the HTTP/2 window could not be widened: uploads will be slow');
    parts.serve(grpcServerTransport(call, settings));
  };
  server.addService(definition, { exchange });
  const injector = server.createConnectionInjector(grpc().ServerCredentials.createInsecure());
  return {
    accept: (socket) => injector.injectConnection(socket),
    leave: addStandardServices(server),
    close: () => server.forceShutdown(),
  };
}

const definition: Grpc.ServiceDefinition = {
  exchange: {
    path: exchangePath,
    requestStream: true,
    responseStream: true,
    requestSerialize: identityCodec,
    requestDeserialize: identityCodec,
    responseSerialize: identityCodec,
    responseDeserialize: identityCodec,
  },
};
