/** The rules and the dashboard, as Prometheus's own tool reads them. */
// @needs prometheus

import * as fs from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { root, runOk, scratchFolder } from '../../test/support/cloud.ts';
import { readPanelQueries, readRules, rulesFile } from '../../test/support/monitoring-files.ts';

function scratchFile(content: object): string {
  const folder = scratchFolder('monitoring');
  onTestFinished(() => fs.rmSync(folder, { recursive: true }));
  fs.writeFileSync(join(folder, 'file.json'), JSON.stringify(content));
  return join(folder, 'file.json');
}

test('every expression and template parses', async () => {
  const rules = readPanelQueries().map(({ expr }, at) => ({ record: `panel_${at}`, expr }));
  const panels = scratchFile({ groups: [{ name: 'panels', rules }] });
  const printed = await runOk('promtool', ['check', 'rules', rulesFile, panels]);
  expect(printed.match(/\d+(?= rules found)/g)).toEqual([
    `${readRules().length}`,
    `${rules.length}`,
  ]);
});

test('every alert names its resource, and has a remedy and a section of the manual', () => {
  for (const { alert, labels, annotations } of readRules()) {
    expect(labels.severity, alert).toMatch(/^(warning|critical)$/);
    expect(annotations.summary, alert).toContain('$labels.');
    expect(annotations.description, alert).toMatch(/\.$/);
    const [page = '', anchor] = annotations.runbook.split('#');
    const anchors = (fs.readFileSync(join(root, page), 'utf8').match(/(?<=^#+ ).*/gm) ?? []).map(
      (heading) =>
        heading
          .toLowerCase()
          .replace(/[^\w -]/g, '')
          .replaceAll(' ', '-'),
    );
    if (anchor !== undefined) expect(anchors, alert).toContain(anchor);
  }
});

test('a fault that all members report is one alert, and maintenance is none', async () => {
  const ofMembers = (name: string, labels: string, value: number) =>
    ['a', 'b'].map((instance) => ({
      series: `pileus_${name}{job="cloud",instance="${instance}",${labels}}`,
      values: `${value}+0x90`,
    }));
  const input_series = [
    ...['m3', 'm4'].flatMap((node) => [
      ...ofMembers('node_up', `kind="member",node="${node}"`, 0),
      ...ofMembers('problem', `kind="node",subject="${node}"`, 1),
    ]),
    ...ofMembers('machine_maintenance', 'node="m4"', 1),
    // Its database standby and its disk are down with it.
    ...ofMembers('problem', 'kind="failover"', 1),
    ...ofMembers('disk_condition', 'node="m4",device="d4",condition="offline"', 1),
    // A member of release 0.6 has another label, which must not silence other problems.
    ...ofMembers('machine_maintenance', 'machine="m4"', 1),
    ...ofMembers('problem', 'kind="other"', 1),
    // It waits for the next pass of garbage collection.
    ...ofMembers('background_work_paused', 'node="m1",work="tombstone purging"', 1),
    // Only the controller knows it.
    ...ofMembers('replicator_scrub_completed_timestamp_seconds', '', 0),
  ];
  const alert = (labels: string) => ({
    labels: `ALERTS{alertstate="firing",job="cloud",${labels}}`,
    value: 1,
  });
  const exp_samples = [
    alert('alertname="PileusMachineDown",severity="critical",kind="member",node="m3"'),
    alert('alertname="PileusProblem",severity="warning",kind="other"'),
  ];
  const promql_expr_test = [{ expr: 'ALERTS', eval_time: '80m', exp_samples }];
  const tests = [{ interval: '1m', input_series, promql_expr_test }];
  const file = scratchFile({ rule_files: [rulesFile], tests });
  expect(await runOk('promtool', ['test', 'rules', file])).toContain('SUCCESS');
});
