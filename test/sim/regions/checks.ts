/** Checks of asynchronous buckets after the faults have ended. */
import { aclField, type Container, lockFields, tagsField } from '#objects';
import { regionsOf } from '../../../objects/regions/bucket-regions.ts';
import { checkCopies, containersOf } from './copies.ts';
import { expiringPrefix } from './expiry.ts';
import { type History, isSteady, keyText } from './history.ts';
import type { Region } from './region.ts';
import type { RegionsWorld } from './regions-world.ts';

const settleMsMax = 600_000;
/** The regions have this long to catch up before an operator looks for a remedy in the status. */
const operatorMs = 120_000;
const comparedFields = [tagsField, aclField, ...lockFields];

async function unsettled(world: RegionsWorld, sinceUs: number): Promise<string | undefined> {
  for (const region of world.regions) {
    const { link, buckets } = region.member(region.sender);
    if (link.regions.isStale()) return `${region.name} is not refilled`;
    const lags = await buckets.lags();
    const behind = lags.find(
      ({ syncedUntilUs, pendingObjects, unknown }) =>
        syncedUntilUs - region.skew.us < sinceUs || pendingObjects > 0 || unknown !== undefined,
    );
    if (behind !== undefined) return `${region.name}: ${JSON.stringify(behind)}`;
    for (const container of await containersOf(region)) {
      const regions = regionsOf(container);
      if (
        regions !== undefined &&
        ([...regions.awaited, ...(regions.filling ?? [])].length > 0 ||
          regions.isClosing ||
          regions.isDrained)
      )
        return `${region.name}: ${container.name} ${JSON.stringify(regions)}`;
    }
  }
  return undefined;
}

/** Waits for two rounds, because a region may have to forward what it receives. */
export async function settle(world: RegionsWorld, remedy?: () => Promise<void>): Promise<void> {
  const untilMs = world.nowMs + settleMsMax;
  const remedyMs = world.nowMs + operatorMs;
  for (let round = 0, sinceUs = world.time.nowUs(); round < 2;) {
    await world.time.sleep(2_500);
    const why = await unsettled(world, sinceUs);
    if (why === undefined) [round, sinceUs] = [round + 1, world.time.nowUs()];
    else if (world.nowMs > untilMs) return world.violate(`replication does not catch up: ${why}`);
    else if (world.nowMs > remedyMs) await remedy?.();
  }
}

async function contentOf(
  history: History,
  region: Region,
  container: Container,
): Promise<string[]> {
  const { containers } = region.member().objects;
  const { entries } = await containers.listVersions(container, { limit: 1_000 });
  const lines = entries.map(async (entry) => {
    if (entry.name === undefined) return '';
    const { name, versionId, isLatest, etag, modifiedUs } = entry;
    // Each region hides an expired object by its own clock.
    const info =
      entry.isDeleteMarker || name.startsWith(expiringPrefix)
        ? undefined
        : await history.read(region, { bucket: container.name, name, versionId });
    return JSON.stringify([
      name,
      versionId,
      isLatest,
      etag,
      modifiedUs,
      info?.metadata,
      comparedFields.map((field) => info?.system[field]),
    ]);
  });
  const current = (await containers.list(container, { limit: 1_000 })).entries.map(
    ({ name }) => name,
  );
  return [
    JSON.stringify([container.metadata, container.system.versioning]),
    ...(await Promise.all(lines)),
    current.join(),
  ];
}

export async function checkRegions(world: RegionsWorld, history: History): Promise<void> {
  // A write whose outcome is unknown may be on one device.
  for (const region of world.regions) await region.repair();
  await settle(world);
  const contents = new Map<string, { region: Region; lines: string[] }>();
  const listed = new Set<string>();
  for (const region of world.regions)
    for (const container of await containersOf(region)) {
      const lines = await contentOf(history, region, container);
      for (const line of lines) listed.add(line.split('"')[5] ?? '');
      const uid = regionsOf(container)?.uid ?? container.id;
      const other = contents.get(uid) ?? { region, lines };
      contents.set(uid, other);
      const at = lines.findIndex((line, index) => line !== other.lines[index]);
      if (at >= 0)
        world.violate(
          `${container.name} differs: ${region.name} has ${lines[at]}, ${other.region.name} has ${other.lines[at]}`,
        );
    }
  await checkCopies(world);
  await checkFacts(world, history);
  await checkConflicts(world, history, listed);
}

async function checkFacts(world: RegionsWorld, history: History): Promise<void> {
  const { holders } = world;
  const steady = history.facts.filter(isSteady);
  for (const { knownMs } of steady)
    for (const region of holders) if (!knownMs.has(region)) knownMs.set(region, world.nowMs);
  const keys = [...new Map(steady.map((fact) => [keyText(fact), fact])).values()];
  await Promise.all(keys.map((key) => history.read(world.pick(holders), key)));
  const checks = history.facts.map(async (fact) => {
    if (isSteady(fact) || fact.isKeptInDoubt?.() === true) return;
    for (const region of world.regions) if (await history.isProvedAt(region, fact)) return;
    world.violate(`no region has ${keyText(fact)}, but ${fact.text} in ${fact.origin.name}`);
  });
  await Promise.all(checks);
}

/** An acknowledged write is current, was overwritten where it was visible, or is a conflict. */
async function checkConflicts(
  world: RegionsWorld,
  history: History,
  listed: ReadonlySet<string>,
): Promise<void> {
  for (const write of history.overwrites.splice(0)) {
    const isKept = world.all.some(({ conflicts }) => conflicts.has(write.etag));
    if (!listed.has(write.etag) && !isKept && !history.mayBeReplaced(write))
      world.violate(
        `${keyText(write)} ${write.etag} of ${write.origin.name} lost a conflict and was not kept`,
      );
  }
  history.attempts.length = 0;
  history.arrivals.clear();
}
