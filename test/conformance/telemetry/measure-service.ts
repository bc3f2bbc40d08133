/** A standalone metering service for Gnocchi's gabbi files: no passwords, and short pages. */

import { defaultsOf, noObservers, threadPool } from '#common';
import { apiService, Policy } from '#core/api';
import type { MeteringCaller } from '../../../cloud/metering/caller.ts';
import { MeteringCore } from '../../../cloud/metering/core.ts';
import { meteringDialect } from '../../../cloud/metering/dialect.ts';
import { meteringRules } from '../../../cloud/metering/policies.ts';
import { meteringApiRoutes } from '../../../cloud/metering/service.ts';
import { startServiceCloud } from '../../../core/api/testing/service-cloud.ts';
import { meteringMigrations } from '../../../core/schemas/metering/migrations/index.ts';
import { meteringSettings } from '../../../core/schemas/metering/settings.ts';
import { createMemoryCluster } from '../../../objects/testing/memory-cluster.ts';

export interface MeasureService {
  readonly port: number;
  close(): Promise<void>;
}

/** Every name is a user of the same project, and `admin` is the administrator. */
function userOf(authorization: string): MeteringCaller | undefined {
  const [name] = Buffer.from(authorization.replace(/^basic /i, ''), 'base64')
    .toString()
    .split(':');
  if (name === undefined || name === '') return undefined;
  const roles = name === 'admin' ? ['admin', 'member'] : ['member'];
  const credentials = { roles, user: `${name}:files`, project_id: 'files' };
  return { userId: name, projectId: 'files', credentials };
}

/** `POST /forget` deletes all data, including the defaults. */
export async function startMeasureService(): Promise<MeasureService> {
  const cluster = createMemoryCluster();
  const cloud = await startServiceCloud({
    migrations: [meteringMigrations],
    start: async (parts) => {
      const settings = { ...defaultsOf(meteringSettings), limitMax: 7 };
      const core = new MeteringCore({
        ...parts,
        tables: cluster.tables,
        settings,
        pool: threadPool,
        observers: noObservers,
      });
      const service = apiService<MeteringCaller>({
        name: 'metering',
        dialect: meteringDialect,
        // As in Gnocchi, any user may create resources for any project.
        policy: new Policy({ ...meteringRules, 'create resource of others': '@' }),
        routes: meteringApiRoutes(core),
        headers: {},
        authenticate: async () => undefined,
        logIn: async (authorization) => userOf(authorization),
      });
      const purge = async () => {
        await core.db.deleteFrom('metering_metric').execute();
        await core.db.deleteFrom('metering_resource').execute();
        await core.db.deleteFrom('metering_resource_type').where('name', '!=', 'generic').execute();
        await core.db.deleteFrom('metering_archive_rule').execute();
        await core.db.deleteFrom('metering_archive_policy').execute();
      };
      return {
        services: { '': service },
        rawHandlers: {
          '/forget': (_request, response) => {
            purge().then(
              () => response.end(),
              (error) => response.writeHead(500).end(String(error)),
            );
          },
        },
      };
    },
  });
  return { port: cloud.server.port, close: cloud.close };
}
