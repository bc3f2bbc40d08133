/** The metering service on a scratch database, with measures in memory. */
import type { Operations } from '#cloud/operations';
import { type Clock, defaultsOf, systemClock } from '#common';
import {
  createMemoryCluster,
  type MemoryCluster,
} from '../../../objects/testing/memory-cluster.ts';
import { type Answer, personOf, startServiceCloud } from '../../api/testing/service-cloud.ts';
import type { EngineName } from '../../state/testing/engines.ts';
import type { MeteringCaller } from '../caller.ts';
import { MeteringCore } from '../core.ts';
import { meteringMigrations } from '../migrations/index.ts';
import { meteringService } from '../service.ts';
import { meteringSettings } from '../settings.ts';

export { type Answer, projects } from '../../api/testing/service-cloud.ts';

export interface MeteringCloud {
  readonly url: string;
  readonly core: MeteringCore;
  readonly cluster: MemoryCluster;
  readonly operations: Operations;
  /** The path is behind `/v1`. */
  call(token: string, method: string, path: string, body?: unknown, type?: string): Promise<Answer>;
  /** The body of an answer that must be a success. */
  // biome-ignore lint/suspicious/noExplicitAny: a parsed answer has whatever shape the API gave it
  get(token: string, path: string): Promise<any>;
  /** A form sent to `/prometheus/api/v1/END`. */
  prometheus(
    token: string,
    end: string,
    form: Readonly<Record<string, string>>,
  ): Promise<Pick<Answer, 'status' | 'body'>>;
  close(): Promise<void>;
}

export async function startMeteringCloud(
  engine: EngineName = 'sqlite',
  clock: Clock = systemClock,
): Promise<MeteringCloud> {
  const cluster = createMemoryCluster();
  const cloud = await startServiceCloud({
    ...{ engine, clock, migrations: [meteringMigrations] },
    start: async (parts) => {
      const settings = defaultsOf(meteringSettings);
      const holdsDeletions = () => parts.operations.restore.holdsDeletions();
      const core = new MeteringCore({ ...parts, tables: cluster.tables, settings, holdsDeletions });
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
  return {
    ...{ url: cloud.server.url, core: cloud.made.core, cluster, call, close: cloud.close },
    operations: cloud.operations,
    prometheus: async (token, end, form) => {
      const response = await fetch(`${cloud.server.url}/prometheus/api/v1/${end}`, {
        ...{ method: 'POST', headers: { 'X-Auth-Token': token } },
        body: new URLSearchParams(form),
      });
      return { status: response.status, body: await response.json() };
    },
    get: async (token, path) => {
      const { status, body } = await call(token, 'GET', path);
      if (status !== 200) throw new Error(`GET ${path}: ${status} ${JSON.stringify(body)}`);
      return body;
    },
  };
}

/** Administrators are in a project of their own: they see what is of others by their role alone. */
export function callerOf(token: string): MeteringCaller | undefined {
  const person = personOf(token);
  if (person === undefined) return undefined;
  const projectId = person.isAdmin ? 'a'.repeat(32) : person.projectId;
  const user = `${person.userId}:${projectId}`;
  const credentials = { ...person.credentials, user, project_id: projectId };
  return { userId: person.userId, projectId, credentials };
}
