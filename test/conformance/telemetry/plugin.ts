/** Runs Telemetry's Tempest plugin. Its gabbi files run separately, to get a result per test. */
import { join } from 'node:path';
import { runTempest } from '../../long/tempest/tempest.ts';
import { TestCloud } from '../../support/cloud.ts';
import { Keystone } from '../../support/keystone.ts';
import { type Outcome, runGabbi } from './functional-files.ts';

const files = {
  gnocchi_gabbits: ['live', 'search-resource'],
  telemetry_integration_gabbits: ['aodh-gnocchi-threshold-alarm'],
};

export async function runPlugin(packages: string): Promise<Outcome[]> {
  const cloud = await TestCloud.start('telemetry', 'image:\n  guest: false\n');
  try {
    const { token } = await Keystone.open(cloud.info);
    const { api } = cloud.info.endpoints;
    const env = {
      GNOCCHI_SERVICE_URL: `${api}/metric`,
      AODH_SERVICE_URL: `${api}/alarming`,
      GNOCCHI_SERVICE_TOKEN: token,
      ADMIN_TOKEN: token,
      GNOCCHI_AUTHORIZATION: 'none',
    };
    const outcomes = await ofTempest(cloud, packages);
    for (const [folder, names] of Object.entries(files)) {
      const all = join(packages, 'telemetry_tempest_plugin/scenario', folder);
      outcomes.push(...(await runGabbi(all, names, { port: Number(new URL(api).port), env })));
    }
    return outcomes;
  } finally {
    await cloud.remove();
  }
}

async function ofTempest({ info }: TestCloud, pythonPath: string): Promise<Outcome[]> {
  const pattern = '^telemetry_tempest_plugin.aodh';
  const there = { service_available: { aodh: true, gnocchi: true } };
  const { outcomes, failed } = await runTempest(info, pattern, there, { pythonPath });
  return [...outcomes].map(([test, became]) => ({
    name: `plugin: ${test.replace(/^telemetry_tempest_plugin\./, '')}`,
    outcome: became === 'ok' ? 'ok' : became === 'FAILED' ? 'failed' : 'skipped',
    why: failed.find((text) => text.startsWith(test)) ?? '',
  }));
}
