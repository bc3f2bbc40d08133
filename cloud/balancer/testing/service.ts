/** The load balancer service and the key manager on the database of a test's network service. */

import {
  createMetrics,
  defaultsOf,
  noObservers,
  silentLogger,
  systemClock,
  systemRandom,
} from '#common';
import { type ApiServer, startApiServer } from '#core/api';
import { createOperations, operationSettings } from '#core/operations';
import { createQuotas } from '#core/quotas';
import { balancerMigrations } from '#core/schemas/balancer/migrations';
import { balancerSettings } from '#core/schemas/balancer/settings';
import { createSecrets, secretMigrations, secretSettings } from '#core/secret';
import {
  type Call,
  callerAt,
  parseTestToken,
  type ServiceResponse,
} from '../../../core/api/testing/service-cloud.ts';
import { memoryCopies, memoryKeys } from '../../../core/secret/testing/cloud.ts';
import { alice, type TestNetwork } from '../../network/testing/test-network.ts';
import { createBalancers } from '../service.ts';

export interface TestBalancers {
  /** A path without a leading slash is below `/v2/lbaas`. */
  readonly call: Call;
  ok(method: string, path: string, body?: object): Promise<ServiceResponse['body']>;
  close(): Promise<void>;
}

export async function startBalancers({ state, networks }: TestNetwork): Promise<TestBalancers> {
  for (const { apply } of [...secretMigrations.steps, ...balancerMigrations.steps])
    await state.transaction(apply);
  const parts = {
    state,
    clock: systemClock,
    random: systemRandom,
    log: silentLogger,
    observers: noObservers,
    metrics: createMetrics(),
    quotas: createQuotas(state),
  };
  const secrets = await createSecrets({
    ...parts,
    operations: createOperations({
      ...parts,
      settings: defaultsOf(operationSettings),
      owner: 'test',
    }),
    dataKeys: memoryKeys(),
    keyCopies: memoryCopies(),
    settings: defaultsOf(secretSettings),
    authenticate: (token) =>
      parseTestToken(token).then((caller) => caller && { ...caller, isAdmin: false }),
  });
  const balancers = createBalancers({
    ...parts,
    networks,
    ask: (request) => server.call(request),
    cipher: () => secrets.cipher,
    emit: async () => undefined,
    settings: defaultsOf(balancerSettings),
    authenticate: parseTestToken,
  });
  const services = { '/load-balancer': balancers.service, '/key-manager': secrets.service };
  const server: ApiServer = await startApiServer({
    ...parts,
    services,
    host: '127.0.0.1',
    port: 0,
  });
  const call: Call = (token, method, path, body) =>
    callerAt(server.url)(
      token,
      method,
      path.startsWith('/') ? path : `/load-balancer/v2/lbaas/${path}`,
      body,
    );
  return {
    call,
    ok: async (method, path, body) => {
      const answer = await call(alice, method, path, body);
      if (answer.status >= 300)
        throw new Error(`${method} ${path}: ${answer.status} ${answer.text}`);
      return Object.values(answer.body ?? {})[0];
    },
    close: async () => {
      await server.close();
      await balancers.close();
    },
  };
}
