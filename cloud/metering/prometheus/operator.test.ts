/** A project's writes cannot break or falsify an operator's queries. */
import { afterEach, beforeEach, expect, it } from 'vitest';
import { type MeteringCloud, projects, startMeteringCloud } from '../testing/cloud.ts';

let cloud: MeteringCloud;
beforeEach(async () => {
  cloud = await startMeteringCloud();
});
afterEach(() => cloud.close());

async function write(id: string, labels: string, secondsAgo = 5) {
  const metrics = { vcpus: { archive_policy_name: 'high' } };
  const made = await cloud.call('other', 'POST', '/resource/prometheus', { id, labels, metrics });
  if (made.status !== 201) return made;
  const measures = [{ timestamp: Date.now() / 1_000 - secondsAgo, value: secondsAgo }];
  return await cloud.call('other', 'POST', `/metric/${made.body.metrics.vcpus}/measures`, measures);
}

const query = async (token: string, text: string) =>
  (await cloud.prometheus(token, 'query', { query: text })).body.data.result;

const noLabels = ['no json', 'null', '[]', '"a"', '{"a":1}', '{"a":{"b":"c"}}'];

it.each(noLabels)('the labels %s are rejected, and harmless if already stored', async (labels) => {
  expect(await write('a', labels)).toMatchObject({
    status: 400,
    body: { description: { reason: expect.stringContaining('JSON object of strings') } },
  });
  await write('a', '{}');
  expect((await cloud.call('other', 'PATCH', '/resource/prometheus/a', { labels })).status).toBe(
    400,
  );
  const attributes = JSON.stringify({ labels });
  await cloud.core.db.updateTable('metering_resource').set({ attributes }).execute();
  expect(await query('admin', 'sum(vcpus)')).toMatchObject([{ value: [expect.any(Number), '5'] }]);
  expect((await cloud.prometheus('admin', 'labels', {})).body.data).toContain('resource_id');
});

it('a series belongs to the project that wrote it, whatever its labels claim', async () => {
  await write('a', JSON.stringify({ project_id: projects.one }));
  expect(await query('admin', `vcpus{project_id="${projects.one}"}`)).toEqual([]);
  expect(await query('admin', `vcpus{project_id="${projects.two}"}`)).toMatchObject([
    { metric: { exported_project_id: projects.one } },
  ]);
  const [own] = await query('other', `vcpus{project_id="${projects.one}"}`);
  expect(own.metric).toEqual({ __name__: 'vcpus', project_id: projects.one });
});

it('metrics with equal labels are one series', async () => {
  await write('a', '{"job":"x"}', 5);
  await write('b', '{"job":"x"}', 9);
  expect(await query('admin', 'vcpus')).toMatchObject([{ value: [expect.any(Number), '5'] }]);
  expect(await query('admin', 'sum_over_time(vcpus[5m])')).toMatchObject([
    { value: [expect.any(Number), '14'] },
  ]);
});
