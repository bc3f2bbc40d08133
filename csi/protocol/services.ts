/** The gRPC services of the `.proto` files beside this file. */
import { join } from 'node:path';
import type { ServiceDefinition } from '@grpc/grpc-js';
import { loadSync } from '@grpc/proto-loader';

export type ServiceName =
  `csi.v1.${'Identity' | 'Controller' | 'Node'}` | 'pluginregistration.Registration';

export function loadServices(): Readonly<Record<ServiceName, ServiceDefinition>> {
  const files = ['csi.proto', 'registration.proto'].map((name) => join(import.meta.dirname, name));
  const loaded = loadSync(files, { longs: Number, enums: String, defaults: true });
  return loaded as unknown as Record<ServiceName, ServiceDefinition>;
}
