/** Creates buckets whose rows are on different sets of members, and finds those members. */
import * as fs from 'node:fs';
import { Failure } from '#common';
import { loadMap } from '#membership/cluster-map';
import type { DataFolder } from '#membership/folder/data-folder';
import { partitionKeysOf } from '#objects';
import { KeyHasher } from '#quorum';
import { call } from '#server/operator/client';
import { createBucket, expireAfterADay } from './bucket-clients.ts';
import type { Header } from './history.ts';
import { type Route, requireSuccess } from './route.ts';

/** Five members have ten sets of three. */
const bucketsMax = 10;
const candidatesMax = 100;

export async function placeBuckets(
  folder: DataFolder,
  route: Route,
  { prefix, project }: { readonly prefix: string; readonly project: string },
): Promise<Pick<Header, 'buckets' | 'replicaSets'>> {
  const map = loadMap(folder);
  if (map === undefined || map.next !== undefined) {
    const message = 'The ring is changing. Start the storm when pileus ring status shows no change';
    throw new Failure('busy', 'storm-not-prepared', message);
  }
  const { ring, nodes } = map;
  const salt = fs.readFileSync(folder.path('secrets', 'salt'), 'utf8').trim();
  const hasher = new KeyHasher(Buffer.from(salt, 'hex'));
  const membersOf = (partition: number) =>
    ring
      .primaries(partition)
      .flatMap(({ id }) => nodes.find(({ devices }) => devices.includes(id))?.name ?? [])
      .sort();
  const all = Array.from({ length: ring.partitionCount }, (_, partition) => membersOf(partition));
  const replicaSets = [...new Map(all.map((set) => [set.join(), set])).values()];
  const account = await call(folder, 'user-account', { project });
  const buckets: Header['buckets'] = {};
  const covered = new Set<string>();
  const wanted = Math.min(bucketsMax, replicaSets.length);
  for (let n = 1; n <= candidatesMax && covered.size < wanted; n++) {
    const name = `${prefix}-${n}`;
    await createBucket(route, name);
    const { id } = await call(folder, 'container-show', { account, container: name });
    const { ofAccount, ofObjects } = partitionKeysOf({ account, name, id });
    const setOf = ({ table, partition }: typeof ofObjects) =>
      membersOf(ring.partitionOf(hasher.ofPartition(table, partition)));
    const own = setOf(ofObjects);
    if (covered.has(own.join())) {
      requireSuccess(await route.s3({ method: 'DELETE', path: `/${name}` }), 'delete a bucket');
      continue;
    }
    covered.add(own.join());
    buckets[name] = [own, ...ofAccount.map(setOf)];
    await expireAfterADay(route, name);
  }
  return { buckets, replicaSets };
}
