/** `openstack metric …`: policies, resources, resource types, metrics and aggregates. */
import * as fs from 'node:fs';
import { expect, it } from 'vitest';
import { column } from '../../support/openstack-client.ts';
import type { GetClients } from './clients.ts';

const minute = '2026-12-20T10:00:00+00:00';
const next = '2026-12-20T10:01:00+00:00';
const range = '--start 2026-12-20T09:00:00Z --stop 2026-12-20T11:00:00Z';

export function metricVerbs(of: GetClients): void {
  it('metric archive-policy, archive-policy-rule, resource-type', async () => {
    const { admin } = of();
    const policy = 'metric archive-policy';
    const created = await admin.json(
      `${policy} create minutes -d granularity:1m,points:100 -b 0 -m mean -m max -m sum`,
    );
    expect(created.definition).toMatchObject([{ timespan: '1:40:00' }]);
    await admin.ok(`${policy} update minutes -d granularity:1m,points:1440`);
    const { definition } = await admin.json(`${policy} show minutes`);
    expect(definition).toMatchObject([{ points: 1440 }]);
    expect(column(await admin.json(`${policy} list`), 'name')).toContain('medium');
    await admin.ok(`${policy}-rule create io -a minutes -m io.*`);
    expect((await admin.json(`${policy}-rule show io`)).metric_pattern).toBe('io.*');
    expect(await admin.json(`${policy}-rule list`)).toHaveLength(1);
    expect(await admin.refused(`${policy} delete minutes`)).toContain('still in use');

    const type = 'metric resource-type';
    await admin.ok(`${type} create rack -a room:string:true:max_length=20 -a height:number:false`);
    await admin.ok(`${type} update rack -a cooled:bool:false -r height`);
    expect(await admin.json(`${type} show rack`)).toMatchObject({
      'attributes/room': 'max_length=20, min_length=0, required=True, type=string',
    });
    expect(column(await admin.json(`${type} list`), 'name')).toContain('instance');
  });

  it('metric resource, with its metrics', async () => {
    const { admin, cloud } = of();
    const resource = 'metric resource';
    const alone = (await admin.json('metric create alone -a minutes -u B')).id;
    const make = `${resource} create -t rack -n io.load`;
    await admin.ok(`${make} -a room:cellar -m spare:${alone} r1`);
    await admin.ok(`${make} -a room:roof r2`);
    await admin.ok(`${resource} update r1 -t rack -a room:attic -n io.more`);
    await admin.ok(`${resource} update r1 -t rack -d spare`);
    await admin.ok(`${resource} update r2 -t rack -m spare:${alone}`);
    await admin.ok(`${resource} update r2 -t rack -d spare`);
    expect(await admin.json(`${resource} show r1 -t rack`)).toMatchObject({ room: 'attic' });
    const history = await admin.json(
      `${resource} history r1 -t rack --details --limit 5 --sort revision_start:asc`,
    );
    expect(column(history, 'room')).toEqual(['cellar', 'attic']);
    const sorted = '--details --sort original_resource_id:desc -t rack';
    const [last, first] = await admin.json(`${resource} list ${sorted} --limit 9`);
    expect([last.original_resource_id, first.original_resource_id]).toEqual(['r2', 'r1']);
    expect(await admin.json(`${resource} list ${sorted} --marker ${last.id}`)).toHaveLength(1);
    expect(await admin.json(`${resource} list ${sorted} --history`)).toHaveLength(3);
    const matches = await admin.json(`${resource} search "room = attic" ${sorted} --limit 1`);
    expect(column(matches, 'id')).toEqual([first.id]);
    await admin.ok(`${resource} search "room = attic" ${sorted} --history --marker ${last.id}`);
    await admin.ok(`${resource} history r1 -t rack --marker ${first.id}@0`);

    const [one, two] = [3, 5].map((value) => [{ timestamp: minute, value }]);
    const named = `${cloud.data}/resources.json`;
    fs.writeFileSync(
      named,
      JSON.stringify({ r1: { 'io.load': one, 'io.new': one }, r2: { 'io.load': two } }),
    );
    await admin.ok(`metric measures batch-resources-metrics ${named} --create-metrics`);
    const query = `--query "room != null" --resource-type rack --groupby room`;
    const groups = await admin.json(`metric measures aggregation -m io.load ${query} --utc`);
    expect(column(groups, 'group')).toEqual(['room: attic', 'room: roof']);
    expect(column(groups, 'value')).toEqual([3, 5]);
    const sums = await admin.json(
      `metric aggregates "(aggregate sum (metric io.load mean))" "room != null" --resource-type rack --groupby room`,
    );
    expect(column(sums, 'value')).toEqual([3, 5]);
    await admin.ok(`${resource} delete r2`);
    expect(await admin.json(`${resource} batch delete "room = attic" -t rack`)).toEqual({
      deleted: 1,
    });
    await admin.ok('metric resource-type delete rack');
  });

  it('metric measures and their aggregates', async () => {
    const { admin, member, cloud } = of();
    await admin.ok('metric resource create box -n io.a');
    const below = (await admin.json('metric create io.b -r box')).id;
    expect(await admin.json(`metric show io.b -r box`)).toMatchObject({ id: below });
    // A metric that was detached from a resource keeps the name that it had there.
    const [alone] = await admin.json('metric list --sort name:desc --limit 1');
    expect(alone.name).toBe('spare');
    await admin.ok(`metric list --marker ${alone.id}`);
    await admin.ok(`metric measures add io.a -r box -m ${minute}@1 -m ${next}@3`);
    const file = `${cloud.data}/metrics.json`;
    fs.writeFileSync(file, JSON.stringify({ [below]: [{ timestamp: minute, value: 10 }] }));
    await admin.ok(`metric measures batch-metrics ${file}`);
    const shown = await admin.json(
      `metric measures show io.a -r box --utc --aggregation max ${range} --granularity 60 --refresh`,
    );
    expect(shown).toEqual([
      { timestamp: minute, granularity: 60, value: 1 },
      { timestamp: next, granularity: 60, value: 3 },
    ]);
    const hours = 'metric measures show io.a -r box --granularity 60 --resample 3600';
    expect(column(await admin.json(hours), 'value')).toEqual([2]);
    const a = (await admin.json('metric show io.a -r box')).id;
    const together = `metric measures aggregation --aggregation mean --reaggregation sum ${range} --granularity 60`;
    const filled = await admin.json(`${together} --fill 0 --refresh -m ${a} ${below}`);
    expect(column(filled, 'value')).toEqual([11, 3]);
    const half = await admin.json(
      `${together} --needed-overlap 50 --resample 3600 -m ${a} ${below}`,
    );
    expect(column(half, 'value')).toEqual([12]);
    const operations = `"(* 2 (aggregate sum (metric (${a} mean) (${below} mean))))"`;
    const computed = await admin.json(
      `metric aggregates ${operations} ${range} --granularity 60 --needed-overlap 10 --fill null`,
    );
    expect(column(computed, 'value')).toEqual([22, 6]);

    expect(await member.json('metric list')).toEqual([]);
    expect(await member.refused(`metric show ${below}`)).toContain('does not exist');
    await admin.ok('metric delete io.b -r box');
    await admin.ok(`metric delete ${alone.id}`);
    await admin.ok('metric resource delete box');
    await admin.ok('metric archive-policy-rule delete io');
    await admin.ok('metric archive-policy delete minutes');
    expect(await admin.ok('metric capabilities list')).toContain('rate:mean');
    expect(await admin.ok('metric server version')).toContain('4.');
    expect(await admin.ok('metric status')).toContain('storage');
  });
}
