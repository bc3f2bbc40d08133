/** Adds an S3 replication rule. */
import { p } from '../../i18n/pages.ts';
import { xml, xmlString, xmlText } from './requests.ts';
import { ruleDocumentOf, rulesIn } from './rules.ts';

export interface ReplicationRule {
  readonly name: string;
  readonly arn: string;
  /** The destination's project ID, if the destination is in another project. */
  readonly account: string;
  readonly prefix: string;
  readonly existing: boolean;
  readonly markers: boolean;
}

const status = (isEnabled: boolean): Element => xml('Status', isEnabled ? 'Enabled' : 'Disabled');

/** The new rule gets the highest priority. */
export async function addReplicationRule(bucket: string, rule: ReplicationRule): Promise<void> {
  const { root, save } = await ruleDocumentOf(bucket, 'replication');
  const others = rulesIn(root);
  if (others.some((other) => other.querySelector('Filter') === null))
    throw new Error(p.replication.oldSchema);
  // S3 requires a role, which Pileus only stores.
  if (root.children.length === 0) root.append(xml('Role', 'unused'));
  root.append(
    xml(
      'Rule',
      xml('ID', rule.name),
      xml(
        'Priority',
        String(Math.max(0, ...others.map((other) => Number(xmlText(other, 'Priority')))) + 1),
      ),
      status(true),
      xml('Filter', xml('Prefix', rule.prefix)),
      xml('ExistingObjectReplication', status(rule.existing)),
      xml('DeleteMarkerReplication', status(rule.markers)),
      xml(
        'Destination',
        xml('Bucket', rule.arn),
        rule.account !== '' && xml('Account', rule.account),
      ),
    ),
  );
  await save(xmlString(root));
}
