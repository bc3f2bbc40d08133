/** S3 bucket replication as a consumer of the change feed. */

import { hash } from 'node:crypto';
import { Gate } from '#common';
import {
  type Container,
  type FeedConsumer,
  type FeedDestination,
  hasImport,
  isAtHome,
  isInternal,
  type ScanPage,
  versionTimeUs,
} from '#objects';
import type { ReplicationRule } from '../config/replication-rule.ts';
import type { ReplicationParts } from './replica-source.ts';
import { enabledRules, type Selection, selectionsOf, startTimeUs } from './selection.ts';

const inFlightMax = 16;
/** For all buckets that replicate to one store. */
const storeInFlightMax = 64;
const scanEntries = 1_000;

export function replicationConsumer(parts: ReplicationParts): FeedConsumer {
  const gates = new Map<string, Gate>();
  const destinationOf = (
    container: Container,
    arn: string,
    rules: readonly ReplicationRule[],
  ): FeedDestination => {
    const name = rules[0]?.destination.target ?? '';
    const gate =
      gates.get(name) ?? new Gate({ name, inFlightMax: storeInFlightMax, waitingMax: 10_000 });
    gates.set(name, gate);
    const selections = selectionsOf(container).filter((one) => one.arn === arn && !one.isAbandoned);
    return {
      key: hash('md5', rules.map((rule) => `${rule.scope} ${startTimeUs(container, rule)}`).join()),
      inFlightMax,
      scan: (after) => scan(parts, { container, selections }, after),
      send: async (key, signal) => {
        if (!selections.some(({ prefix }) => key.startsWith(prefix))) return;
        const { replicateName } = await import('./replicate-name.ts');
        await gate.within(() => replicateName(parts, { container, name: key }, { arn, signal }));
      },
    };
  };
  return {
    name: 'bucket replication',
    remedy:
      "correct the bucket's replication rules or the destination's policy, or make the target reachable",
    destinations: (container) =>
      [
        ...Map.groupBy(
          isAtHome(container) && !isInternal(container) ? enabledRules(container) : [],
          ({ destination }) => destination.arn,
        ),
      ].map(([arn, rules]) => destinationOf(container, arn, rules)),
  };
}

async function scan(
  { objects }: ReplicationParts,
  {
    container,
    selections,
  }: { readonly container: Container; readonly selections: readonly Selection[] },
  nameMarker: string,
): Promise<ScanPage> {
  const { entries, more } = await objects.containers.listVersions(container, {
    nameMarker,
    limit: scanEntries,
  });
  // The ID of an imported version does not tell when it was written here.
  const sinceUs = hasImport(container) ? 0 : Math.min(...selections.map(({ fromUs }) => fromUs));
  const names = entries.flatMap((entry) =>
    entry.name !== undefined && versionTimeUs(entry.versionId) >= sinceUs ? [entry.name] : [],
  );
  return { names: [...new Set(names)], next: more ? entries.at(-1)?.name : undefined };
}
