/** A server's usage records through its life cycle, and `openstack usage`. */
import { expect, test } from 'vitest';
import { listUsage, withLabels } from '#core/usage';
import { type ComputeCloud, imageId, startComputeCloud } from './testing/cloud.ts';

const hourUs = 3_600_000_000;

test("usage records follow a server's sizes, power states and deletion", async () => {
  const cloud = await startComputeCloud();
  try {
    const { id, row } = await live(cloud);
    const spans = await listUsage(cloud.state.db, {
      kind: 'server',
      fromUs: 0,
      toUs: Number.MAX_SAFE_INTEGER,
      limit: 100,
    });
    // Its labels survive the deletion.
    const [labelled] = await withLabels(cloud.state.db, spans);
    expect(labelled?.labels).toEqual({ team: 'red' });
    expect(spans.map(({ facts }) => [facts.state, facts.vcpus])).toEqual([
      ['building', 1],
      ['running', 1],
      ['stopped', 1],
      ['running', 1],
      ['running', 2],
    ]);
    // The spans are contiguous from creation to deletion.
    expect(spans.slice(1).map(({ fromUs }) => fromUs)).toEqual(
      spans.slice(0, -1).map(({ toUs }) => toUs),
    );
    const server = await row();
    expect([spans.at(0)?.fromUs, spans.at(1)?.fromUs, spans.at(-1)?.toUs]).toEqual([
      server.created_at_us,
      server.launched_at_us,
      server.deleted_at_us,
    ]);
    const day = (us: number) => new Date(us / 1000).toISOString().slice(0, 19);
    const period = `start=${day(Number(server.created_at_us) - hourUs)}&end=${day(Number(server.deleted_at_us) + hourUs)}`;
    const project = server.project_id;
    const shown = await cloud.call('admin', 'GET', `/os-simple-tenant-usage/${project}?${period}`);
    const used = spans.slice(1).map(({ fromUs, toUs = 0, facts }) => ({
      hours: (toUs - fromUs) / hourUs,
      vcpus: Number(facts.vcpus),
    }));
    const { tenant_usage } = shown.body;
    const sum = (numbers: number[]) => numbers.reduce((all, one) => all + one, 0);
    expect(tenant_usage.total_hours).toBeCloseTo(sum(used.map(({ hours }) => hours)), 12);
    expect(tenant_usage.total_vcpus_usage).toBeCloseTo(
      sum(used.map(({ hours, vcpus }) => hours * vcpus)),
      12,
    );
    expect(tenant_usage.server_usages).toMatchObject([{ instance_id: id, state: 'terminated' }]);
  } finally {
    await cloud.close();
  }
});

async function live(cloud: ComputeCloud) {
  const metadata = { team: 'blue', old: 'yes' };
  const server = { name: 'lives', imageRef: imageId, flavorRef: '1', networks: 'none', metadata };
  const created = await cloud.call('member', 'POST', '/servers', { server }, '2.40');
  const { id } = created.body.server;
  await cloud.settled();
  const labels = { metadata: { team: 'red' } };
  await cloud.call('member', 'PUT', `/servers/${id}/metadata`, labels);
  for (const body of [
    { 'os-stop': null },
    { 'os-start': null },
    { resize: { flavorRef: '3' } },
    { confirmResize: null },
  ]) {
    const answer = await cloud.call('member', 'POST', `/servers/${id}/action`, body);
    expect(answer.status, JSON.stringify(body)).toBeLessThan(300);
    await cloud.settled();
  }
  expect((await cloud.call('member', 'DELETE', `/servers/${id}`)).status).toBe(204);
  await cloud.settled();
  type Row = Readonly<Record<'created_at_us' | 'launched_at_us' | 'deleted_at_us', number | null>>;
  type Tables = { compute_server: Row & { id: string; project_id: string } };
  const row = () =>
    cloud.state.db
      .$extendTables<Tables>()
      .selectFrom('compute_server')
      .selectAll()
      .where('id', '=', id)
      .executeTakeFirstOrThrow();
  return { id, row };
}
