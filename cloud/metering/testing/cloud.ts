/** The metering service on a scratch database, with measures in memory. */

import {
  type Clock,
  defaultsOf,
  noObservers,
  systemClock,
  type TaskPool,
  threadPool,
} from '#common';
import { fetch } from '#common/testing/http';
import type { Operations } from '#core/operations';
import { meteringMigrations } from '#core/schemas/metering/migrations/index';
import { type MeteringSettings, meteringSettings } from '#core/schemas/metering/settings';
import {
  type ServiceResponse,
  startServiceCloud,
  testUserOf,
} from '../../../core/api/testing/service-cloud.ts';
import type { EngineName } from '../../../core/state/testing/engines.ts';
import {
  createMemoryCluster,
  type MemoryCluster,
} from '../../../objects/testing/memory-cluster.ts';
import type { MeteringCaller } from '../caller.ts';
import { MeteringCore } from '../core.ts';
import { meteringService } from '../service.ts';
import { type MeteringRequest, prometheusFormRequest } from './oversized.ts';

export { projects, type ServiceResponse } from '../../../core/api/testing/service-cloud.ts';

export interface MeteringCloud {
  readonly url: string;
  readonly core: MeteringCore;
  readonly cluster: MemoryCluster;
  readonly operations: Operations;
  /** The path is relative to `/v1`. */
  call(
    token: string,
    method: string,
    path: string,
    body?: unknown,
    type?: string,
  ): Promise<ServiceResponse>;
  // biome-ignore lint/suspicious/noExplicitAny: a parsed answer has whatever shape the API gave it
  get(token: string, path: string): Promise<any>;
  prometheus(
    token: string,
    end: string,
    form: Readonly<Record<string, string>>,
  ): Promise<Pick<ServiceResponse, 'status' | 'body'>>;
  send(token: string, request: MeteringRequest): Promise<Pick<ServiceResponse, 'status' | 'text'>>;
  close(): Promise<void>;
}

export async function startMeteringCloud(
  engine: EngineName = 'sqlite',
  clock: Clock = systemClock,
  { pool = threadPool, ...changed }: Partial<MeteringSettings> & { readonly pool?: TaskPool } = {},
): Promise<MeteringCloud> {
  const cluster = createMemoryCluster();
  const cloud = await startServiceCloud({
    engine,
    clock,
    migrations: [meteringMigrations],
    start: async (parts) => {
      // Only counts may reject a request here, since processor time depends on the machine.
      const settings = { ...defaultsOf(meteringSettings), requestProcessorMs: 600_000, ...changed };
      const holdsDeletions = () => parts.operations.restore.holdsDeletions();
      const core = new MeteringCore({
        ...parts,
        tables: cluster.tables,
        settings,
        holdsDeletions,
        pool,
        observers: noObservers,
      });
      return { core, services: { '': meteringService(core, async (token) => callerOf(token)) } };
    },
  });
  const call: MeteringCloud['call'] = (token, method, path, body, type) =>
    cloud.call(
      token,
      method,
      `/v1${path}`,
      body,
      type === undefined ? {} : { 'Content-Type': type },
    );
  const send: MeteringCloud['send'] = async (token, { method, path, type, body }) => {
    const response = await fetch(`${cloud.server.url}${path}`, {
      method,
      body: typeof body === 'object' ? new Uint8Array(body) : (body ?? null),
      headers: { 'X-Auth-Token': token, ...(type === undefined ? {} : { 'Content-Type': type }) },
    });
    return { status: response.status, text: await response.text() };
  };
  return {
    url: cloud.server.url,
    core: cloud.service.core,
    cluster,
    call,
    close: cloud.close,
    operations: cloud.operations,
    send,
    prometheus: async (token, end, form) => {
      const { status, text } = await send(token, prometheusFormRequest(end, form));
      return { status, body: JSON.parse(text) };
    },
    get: async (token, path) => {
      const { status, body } = await call(token, 'GET', path);
      if (status !== 200) throw new Error(`GET ${path}: ${status} ${JSON.stringify(body)}`);
      return body;
    },
  };
}

/** Administrators have their own project, so only their role gives access to others. */
export function callerOf(token: string): MeteringCaller | undefined {
  const person = testUserOf(token);
  if (person === undefined) return undefined;
  const projectId = person.isAdmin ? 'a'.repeat(32) : person.projectId;
  const user = `${person.userId}:${projectId}`;
  const credentials = { ...person.credentials, user, project_id: projectId };
  return { userId: person.userId, projectId, credentials };
}
