/** A network service for tests, with tokens of the form `project/role,role/user`. */

import { noObservers } from '#common';
import { type Overrides, settingsWith } from '#common/testing/settings';
import type { NewEvent } from '#core/journal';
import { type NetworkTables, networkMigrations } from '#core/schemas/network/migrations';
import { type NetworkSettings, networkSettings } from '#core/schemas/network/settings';
import { PayloadCipher } from '#core/secret';
import type { State } from '#core/state';
import { usageMigrations } from '#core/usage';
import { parseTestToken, startServiceCloud } from '../../../core/api/testing/service-cloud.ts';
import type { EngineName } from '../../../core/state/testing/engines.ts';
import { checkUsage } from '../../../core/usage/testing/check-usage.ts';
import { createNetworks, type Networks } from '../networks.ts';
import { currentFloatingUsage } from '../usage.ts';

export interface Json {
  readonly [name: string]: Json | undefined;
  readonly [at: number]: Json | undefined;
}

export interface TestResponse {
  readonly status: number;
  readonly headers: Headers;
  readonly json: Json;
}

export interface TestNetwork {
  readonly networks: Networks;
  readonly state: State;
  readonly events: readonly NewEvent[];
  readonly url: string;
  call(
    token: string,
    method: string,
    path: string,
    body?: unknown,
    headers?: Record<string, string>,
  ): Promise<TestResponse>;
  make(token: string, path: string, member: string, body: object): Promise<Json>;
  /** Stores values that the API would reject, as a bug in an earlier release could have. */
  rewrite(id: string, values: Readonly<Record<string, unknown>>): Promise<void>;
  close(): Promise<void>;
}

const key = Buffer.alloc(32, 7);

export const admin = 'root/admin/root';
export const alice = 'aaaa/member,reader/alice';
export const bob = 'bbbb/member,reader/bob';
export const carol = 'aaaa/reader/carol';

export async function openTestNetwork(
  engine: EngineName = 'sqlite',
  settings: Overrides<NetworkSettings> = {},
): Promise<TestNetwork> {
  const events: NewEvent[] = [];
  const cloud = await startServiceCloud({
    engine,
    migrations: [networkMigrations, usageMigrations],
    start: async (parts) => {
      const networks = await createNetworks({
        ...parts,
        settings: settingsWith(networkSettings, settings),
        emit: async (_tx, event) => void events.push(event),
        authenticate: parseTestToken,
        cipher: new PayloadCipher(
          { makeKey: async () => ({ key, sealed: '' }), openKey: async () => key },
          parts.random,
        ),
        observers: noObservers,
      });
      await networks.ensurePublic('root', '172.24.4.0/24');
      return { networks, services: { '/network': networks.service } };
    },
    check: async (state, { networks }) => {
      await networks.close();
      await checkUsage(state, 'floating-ip', currentFloatingUsage);
    },
  });
  const { state, server } = cloud;
  const { networks } = cloud.service;
  const url = `http://127.0.0.1:${server.port}/network`;
  const call: TestNetwork['call'] = async (token, method, path, body, headers) => {
    const answer = await cloud.call(token, method, `/network${path}`, body, headers);
    return { ...answer, json: (answer.body ?? {}) as Json };
  };
  return {
    networks,
    state,
    events,
    url,
    call,
    make: async (token, path, member, body) => {
      const { status, json } = await call(token, 'POST', `/v2.0/${path}`, { [member]: body });
      if (status !== 201) throw new Error(`${path}: ${status} ${JSON.stringify(json)}`);
      return json[member] as Json;
    },
    rewrite: async (id, values) => {
      const db = state.db.$extendTables<NetworkTables>();
      const row = await db
        .selectFrom('network_object')
        .select(['document', 'revision'])
        .where('id', '=', id)
        .executeTakeFirstOrThrow();
      const document = JSON.stringify({ ...JSON.parse(row.document), ...values });
      const revision = Number(row.revision) + 1;
      await db
        .updateTable('network_object')
        .set({ document, revision })
        .where('id', '=', id)
        .execute();
    },
    close: cloud.close,
  };
}
