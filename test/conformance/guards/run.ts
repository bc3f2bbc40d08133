/** Runs the authorization sweep on one cloud and collects the findings. */
import type { CloudInfo } from '../../support/cloud.ts';
import { callersOf, signersOf } from './callers.ts';
import {
  createBucketFixture,
  iamProbes,
  readBucketState,
  s3Probes,
  swiftProbes,
} from './objects.ts';
import { sweptRoutesOf } from './openstack.ts';
import { leaks } from './secrets.ts';
import { probesOf, readTeamState, sendProbes } from './sweep.ts';
import { canaryWord, openClient, SweepCloud } from './sweep-cloud.ts';

/** Settings for instant creation, no effect on the machine, and no background changes. */
export const settings = [
  'metering:\n  sweepSeconds: 0',
  'image:\n  guest: false',
  'network:\n  backend: none',
  'compute:\n  hypervisor: fake\n',
].join('\n');

export interface Result {
  readonly asked: number;
  readonly problems: readonly string[];
  readonly unused: readonly string[];
}

/** `only` has service names or `objects`. If it is empty, all services are checked. */
export async function sweep(
  { info, data }: { readonly info: CloudInfo; readonly data: string },
  only: readonly string[] = [],
): Promise<Result> {
  const client = openClient(new URL(info.endpoints.identity).origin);
  try {
    const world = new SweepCloud(client, info);
    await world.open();
    const team = await world.team('first', canaryWord);
    const other = await world.team('second', 'plain');
    const callers = await callersOf(world, team, other);
    const [box, own] = [
      await createBucketFixture(client, world, team),
      await createBucketFixture(client, world, other),
    ];
    Object.assign(team.ids, { buckets: box.bucket });
    Object.assign(other.ids, { buckets: own.bucket });
    const signers = await signersOf(world, callers, team, { box, own });
    const routes = only.includes('objects') ? [] : sweptRoutesOf(only);
    const snapshot = async () =>
      new Map([
        ...(await readTeamState(client, routes, team)),
        ['the bucket', await readBucketState(client, box)],
      ]);
    // Some resources are created by their first read.
    await snapshot();
    const before = await snapshot();
    const probes = [
      ...probesOf(routes, callers, { team, other }),
      ...(only.length > 0 && !only.includes('objects')
        ? []
        : [
            ...s3Probes(box, own, signers),
            ...iamProbes(team, box, signers),
            ...swiftProbes(team, box, callers),
          ]),
    ];
    const words = Object.values(team.ids).filter((id) => id.includes(canaryWord));
    const { findings, unused } = await sendProbes(client, probes, new RegExp(words.join('|'), 'g'));
    const after = await snapshot();
    const changed = [...before].filter(([name, text]) => after.get(name) !== text);
    const reader = callers.find(({ name }) => name === 'reader')?.token ?? '';
    const { dashboard } = info.endpoints;
    const leaked = await leaks({ world, team, reader, places: routes, dashboard, data });
    return {
      asked: probes.length,
      problems: [
        ...leaked,
        ...findings.map(({ place, says }) => `${place}: ${says}`),
        ...changed.map(([name, text]) => `changed: ${name}: ${text} → ${after.get(name)}`),
      ],
      unused: unused.map(({ why }) => why),
    };
  } finally {
    await client.close();
  }
}
