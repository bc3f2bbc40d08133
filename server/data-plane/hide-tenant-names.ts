/**
 * Replaces the names that tenants chose in a page of metrics. A label that is not listed here is
 * taken for such a name. Each value gets a digest of its own, so series stay apart and alerts fire.
 */
import { createHmac } from 'node:crypto';

/** The values of these labels are IDs, or words of the program or the operator. */
const openLabels: ReadonlySet<string> = new Set([
  ...['node', 'peer', 'region', 'target', 'certificate', 'version', 'worker', 'project', 'volume'],
  ...['device', 'drive', 'mount_point', 'block_device', 'model', 'serial', 'condition'],
  ...['service', 'dialect', 'method', 'path', 'operation', 'status', 'reason', 'direction'],
  ...['kind', 'state', 'phase', 'work', 'workflow', 'step', 'outcome', 'way', 'what'],
  ...['le', 'quantile', 'space', 'type', 'major', 'minor', 'patch'],
]);

/** The subjects of these problems are machines, devices, services and jobs. */
const ofMachines =
  /^pileus_problem\{kind="(node|device|quorum|cluster|failover|maintenance|clock|rollback|certificate|service|restarts|background-work)"/;

const label = /(\w+)="((?:[^"\\]|\\.)*)"/g;

/** `key` is secret, so that a reader cannot test a guessed name. */
export function hideTenantNames(page: string, key: string): string {
  const digestOf = (value: string) => createHmac('sha256', key).update(value).digest('hex');
  const hide = (line: string) =>
    line.replace(label, (whole, name: string, value: string) => {
      const isOwnSubject =
        name === 'subject' && (ofMachines.test(line) || /^device d\d+$/.test(value));
      if (value === '' || openLabels.has(name) || isOwnSubject) return whole;
      return `${name}="hidden-${digestOf(value).slice(0, 12)}"`;
    });
  return page
    .split('\n')
    .map((line) => (line.startsWith('#') ? line : hide(line)))
    .join('\n');
}
