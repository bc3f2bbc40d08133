/** gRPC health checks and reflection. Their libraries take several MB, so each loads on demand. */

import { createRequire } from 'node:module';
import { join } from 'node:path';
import type * as ProtoLoader from '@grpc/proto-loader';
import type * as Reflection from '@grpc/reflection';
import type * as Health from 'grpc-health-check';
import { assert } from '#common';
import type { Grpc } from './library.ts';

type Registry = Pick<Grpc.Server, 'addService'>;
type Load = (registry: Registry) => void;

interface Method {
  readonly definition: Grpc.MethodDefinition<unknown, unknown>;
  readonly handle: Grpc.UntypedHandleCall;
}

const load = createRequire(import.meta.url);
const checkedServices = ['', 'pileus.storage.v1.Device'];

export function addStandardServices(server: Grpc.Server): () => void {
  let status: Health.ServingStatus = 'SERVING';
  let health: Health.HealthImplementation | undefined;
  const report = () => {
    for (const service of checkedServices) health?.setStatus(service, status);
  };
  const loadHealth: Load = (registry) => {
    const { HealthImplementation }: typeof Health = load('grpc-health-check');
    health = new HealthImplementation();
    health.addToServer(registry);
    report();
  };
  addLazily(server, loadHealth, {
    '/grpc.health.v1.Health/Check': 'unary',
    '/grpc.health.v1.Health/List': 'unary',
    '/grpc.health.v1.Health/Watch': 'serverStream',
  });
  addLazily(server, loadReflection, {
    '/grpc.reflection.v1.ServerReflection/ServerReflectionInfo': 'bidi',
    '/grpc.reflection.v1alpha.ServerReflection/ServerReflectionInfo': 'bidi',
  });
  return () => {
    status = 'NOT_SERVING';
    report();
  };
}

function loadReflection(registry: Registry): void {
  const { loadSync }: typeof ProtoLoader = load('@grpc/proto-loader');
  const { ReflectionService }: typeof Reflection = load('@grpc/reflection');
  const { protoPath }: typeof Health = load('grpc-health-check');
  const files = [join(import.meta.dirname, '../proto/device.proto'), protoPath];
  new ReflectionService(loadSync(files, { keepCase: true })).addToServer(registry);
}

/** `kinds` has the call type of each method, by path. */
function addLazily(server: Grpc.Server, add: Load, kinds: Readonly<Record<string, string>>): void {
  const methods = new Map<string, Method>();
  const addService: Registry['addService'] = (service, handlers) => {
    for (const [name, definition] of Object.entries(service)) {
      const handle = handlers[name] ?? handlers[definition.originalName ?? name];
      if (handle !== undefined) methods.set(definition.path, { definition, handle });
    }
  };
  for (const [path, kind] of Object.entries(kinds)) {
    const method = (): Method => {
      if (methods.size === 0) add({ addService });
      const loaded = methods.get(path);
      assert(loaded !== undefined, `the library implements ${path}`);
      return loaded;
    };
    server.register(
      path,
      (...call: unknown[]) => Reflect.apply(method().handle, undefined, call),
      (reply) => method().definition.responseSerialize(reply),
      (request) => method().definition.requestDeserialize(request),
      kind,
    );
  }
}
