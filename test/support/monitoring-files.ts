/** The shipped alerting rules and Grafana dashboard. */
import * as fs from 'node:fs';
import { join } from 'node:path';
import { parse } from 'yaml';

export interface AlertRule {
  readonly alert: string;
  readonly expr: string;
  readonly labels: Readonly<Record<string, string>>;
  readonly annotations: Readonly<Record<'summary' | 'description' | 'runbook', string>>;
}

const root = join(import.meta.dirname, '../..');
const read = (path: string) => fs.readFileSync(join(root, path), 'utf8');

export const rulesFile = join(root, 'tools/monitoring/alerts.yaml');

export function readRules(): AlertRule[] {
  const groups: { rules: AlertRule[] }[] = parse(fs.readFileSync(rulesFile, 'utf8')).groups;
  return groups.flatMap(({ rules }) => rules);
}

/** With Grafana's variables replaced, for the job `cloud`. */
export function readPanelQueries(): { title: string; expr: string }[] {
  const panels: { title: string; targets?: { expr: string }[] }[] = JSON.parse(
    read('tools/monitoring/grafana-dashboard.json'),
  ).panels;
  return panels.flatMap(({ title, targets = [] }) =>
    targets.map(({ expr }) => ({
      title,
      expr: expr.replaceAll('$job', 'cloud').replaceAll('$__rate_interval', '1m'),
    })),
  );
}

/** What both files name and `scraped` lacks, unless the code declares it for other clouds. */
export function findUnknownMetrics(scraped: string): string[] {
  const named = JSON.stringify([readRules(), readPanelQueries()]).match(/pileus_\w+/g) ?? [];
  const ofOtherClouds = [
    'failover/failover-report.ts',
    'membership/maintenance/maintenance-role.ts',
    'membership/members/liveness/link-report.ts',
    'replicator/regions/protection/protection-board.ts',
    'replicator/regions/region-report.ts',
    'server/control-plane/calls/network-calls.ts',
  ].map(read);
  return [...new Set(named)].filter(
    (name) =>
      !scraped.includes(`# TYPE ${name.replace(/_seconds_bucket$/, '_seconds')} `) &&
      !ofOtherClouds.some((source) => source.includes(`'${name}'`)),
  );
}
