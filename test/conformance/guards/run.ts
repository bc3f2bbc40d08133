/** The whole sweep over one cloud: what is wrong there, line by line. */
import type { CloudInfo } from '../../support/cloud.ts';
import { callersOf, signersOf } from './callers.ts';
import { boxOf, found, iamProbes, s3Probes, swiftProbes } from './objects.ts';
import { placesOf } from './openstack.ts';
import { leaks } from './secrets.ts';
import { ask, probesOf, seen } from './sweep.ts';
import { openClient, secretWord, World } from './world.ts';

/** Settings of a cloud in which everything can be had at once, nothing touches the machine, and nobody but callers changes a project's things. */
export const settings = [
  'metering:\n  sweepSeconds: 0',
  'image:\n  guest: false',
  'network:\n  backend: none',
  'compute:\n  hypervisor: fake\n',
].join('\n');

export interface Result {
  readonly asked: number;
  readonly problems: readonly string[];
  /** What is allowed and was not met. */
  readonly unused: readonly string[];
}

/** `only` are services by the names of `placesOf`, or `objects`; all of them when there is none. */
export async function sweep(
  { info, data }: { readonly info: CloudInfo; readonly data: string },
  only: readonly string[] = [],
): Promise<Result> {
  const client = openClient(new URL(info.endpoints.identity).origin);
  try {
    const world = new World(client, info);
    await world.open();
    const team = await world.team('first', secretWord);
    const other = await world.team('second', 'plain');
    const callers = await callersOf(world, team, other);
    const [box, own] = [await boxOf(client, world, team), await boxOf(client, world, other)];
    const signers = await signersOf(world, callers, team, { box, own });
    const places = only.includes('objects') ? [] : placesOf(only);
    const look = async () =>
      new Map([...(await seen(client, places, team)), ['the bucket', await found(client, box)]]);
    // Some things are made when they are first looked at.
    await look();
    const before = await look();
    const probes = [
      ...probesOf(places, callers, { team, other }),
      ...(only.length > 0 && !only.includes('objects')
        ? []
        : [
            ...s3Probes(box, own, signers),
            ...iamProbes(team, box, signers),
            ...swiftProbes(team, box, callers),
          ]),
    ];
    const words = Object.values(team.ids).filter((id) => id.includes(secretWord));
    const { findings, unused } = await ask(client, probes, new RegExp(words.join('|'), 'g'));
    const after = await look();
    const changed = [...before].filter(([name, text]) => after.get(name) !== text);
    const reader = callers.find(({ name }) => name === 'reader')?.token ?? '';
    const { dashboard } = info.endpoints;
    const leaked = await leaks({ world, team, reader, places, dashboard, data });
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
